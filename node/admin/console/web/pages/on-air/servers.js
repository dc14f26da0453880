// The servers on the first page: one line while they work, and a card while they do not.

import { messageView } from "../../lib/advice.js";
import { h, patch, setText } from "../../lib/dom.js";
import { formatDuration, formatNumber, plural } from "../../lib/format.js";
import { icon } from "../../lib/icons.js";
import { manualLink } from "../../lib/manual.js";
import { table } from "../../lib/table.js";
import { card, linkButton, notice } from "../../lib/ui.js";
import { isUnknown, isUnreachable, stateBadge } from "../servers/wording.js";

/** @param {Api.ClusterStatus} status */
export const lacksServers = ({ quorum, nodes }) => !quorum || nodes.some(isUnreachable);

/** @param {Api.Message} problem */
export const isAboutMount = ({ reason, advice }) => Boolean(advice?.mount) || reason.startsWith("/");

/** @param {Api.ClusterStatus} status */
function lineText({ nodes, health, can_lose }) {
  if (nodes.some(isUnknown)) return "This server has just started, and is looking for the others.";
  const running =
    nodes.length === 1 ? "The server is running" : `All ${formatNumber(nodes.length)} servers are running`;
  if (health !== "healthy") return `${running}, but something needs attention.`;
  return can_lose > 0 ? `${running}. The station can lose ${formatNumber(can_lose)} of them.` : `${running}.`;
}

/** @param {Api.ClusterStatus} status */
function troubleNotice({ nodes, quorum }) {
  const lost = nodes.filter(isUnreachable).length;
  const text =
    lost > 0
      ? `${formatNumber(lost)} of ${plural(nodes.length, "server")} cannot be reached.`
      : "The servers cannot agree on changes.";
  return notice(
    quorum ? "warn" : "bad",
    h("strong", {}, text),
    " Check their power and their network. ",
    manualLink("operating/troubleshooting.md#a-node-is-unreachable", "Read the manual"),
  );
}

export function serverViews() {
  const [text, trouble, details] = [h("span"), h("div"), h("div", { class: "notices" })];
  const line = h(
    "p",
    { class: "on-air-servers muted" },
    icon("server"),
    h("span", {}, text, " ", h("a", { href: "#/servers" }, "Show the servers")),
  );
  const list = table({
    label: "Servers",
    pageSize: 6,
    key: (/** @type {Api.NodeInfo} */ node) => node.id,
    columns: [
      { label: "Server", cell: node => h("strong", {}, node.name) },
      { label: "State", cell: stateBadge },
      {
        label: "Last seen",
        cell: node => isUnreachable(node) && node.heard_ms !== null && `${formatDuration(node.heard_ms)} ago`,
      },
      { label: "Listeners", numeric: true, cell: node => !isUnreachable(node) && formatNumber(node.listeners) },
    ],
  });
  const actions = linkButton("Manage", "#/servers", { small: true, ariaLabel: "Manage the servers" });
  const more = h("details", {}, h("summary", {}, "Technical details"), details);
  const element = card({ title: "Servers", actions }, trouble, list.element, more);
  /** @param {Api.ClusterStatus} status */
  const update = status => {
    line.hidden = lacksServers(status);
    element.hidden = !line.hidden;
    setText(text, lineText(status));
    if (element.hidden) return;
    patch(trouble, troubleNotice(status));
    list.update(status.nodes.toSorted((a, b) => Number(isUnreachable(b)) - Number(isUnreachable(a))));
    const problems = status.problem_messages.filter(problem => !isAboutMount(problem));
    more.hidden = problems.length === 0;
    patch(
      details,
      problems.map(problem => notice("warn", messageView(problem))),
    );
  };
  return { line, card: element, update };
}
