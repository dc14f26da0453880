// The list of servers, and the copies of the data that they hold.

import { messageView } from "../../lib/advice.js";
import { api, errorText } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatDuration, formatNumber, plural } from "../../lib/format.js";
import { isOwner } from "../../lib/session.js";
import { clusterStatus, onStatus } from "../../lib/status.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, facts, notice } from "../../lib/ui.js";
import { addServer, drain, putInService, removeServer } from "./actions.js";
import { loadCell } from "./load.js";
import {
  copiesText,
  dataName,
  faultTolerance,
  isUnknown,
  isUnreachable,
  progressOf,
  roleText,
  stateBadge,
} from "./wording.js";

/** @typedef {Api.Node & {removal: Api.OperationState | undefined, isOnly: boolean}} Row */

const REFRESH_MS = 2000;

/** @param {Row} node */
function stateCell(node) {
  const { name, removal, listeners, heard_ms, uptime_s } = node;
  /** @param {string} text */
  const detail = text => h("div", { class: "muted small servers-text" }, text);
  if (isUnknown(node)) return stateBadge(node);
  if (isUnreachable(node))
    return [stateBadge(node), heard_ms !== null && detail(`Last seen ${formatDuration(heard_ms)} ago`)];
  if (removal?.error) return [badge("Removal failed", "bad"), detail(errorText(removal.error))];
  if (removal) return [badge("Leaving", "warn"), progressOf(removal, `Removal of ${name}`)];
  if (node.drained)
    return [
      badge("Out of service", "info"),
      detail(listeners ? `${plural(listeners, "listener")} still connected` : "No listeners left"),
    ];
  return [
    stateBadge(node),
    detail(uptime_s < 60 ? "Just started" : `For ${formatDuration(60_000 * Math.floor(uptime_s / 60))}`),
  ];
}

/**
 * @param {Row} node
 * @param {() => Promise<void>} refresh
 */
function actionsCell(node, refresh) {
  /** @type {(label: string, action: (node: Api.Node) => unknown, kind?: "danger") => HTMLElement} */
  const control = (label, action, kind) =>
    button(
      label,
      async () => {
        await action(node);
        await refresh();
      },
      { small: true, kind, ariaLabel: `${label}: ${node.name}` },
    );
  const isLeaving = node.removal?.state === "running" && !isUnreachable(node);
  // An unchanged button is kept with its handler, so the row's attribute changes with what the handlers depend on.
  return h(
    "div",
    { class: "row", "data-state": node.state },
    node.drained
      ? control(isLeaving ? "Cancel removal" : "Put in service", putInService)
      : !node.isOnly && control("Take out of service", drain),
    !node.isOnly && !isLeaving && !isUnknown(node) && control("Remove", removeServer, "danger"),
  );
}

/** @param {() => Promise<void>} refresh */
function serverTable(refresh) {
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    {
      label: "Server",
      sort: node => node.name,
      cell: node => [
        h("strong", {}, node.name || node.id),
        h("div", { class: "muted small servers-text" }, node.public_ips.join(", ")),
      ],
    },
    { label: "State", cell: stateCell },
    { label: "Load", cell: loadCell },
    { label: "Job", cell: roleText },
    {
      label: "Version",
      sort: versionText,
      cell: node => h("span", { class: "servers-text" }, versionText(node) || "Unknown"),
    },
    {
      label: "Listeners",
      numeric: true,
      sort: node => node.listeners,
      cell: node => !isUnreachable(node) && formatNumber(node.listeners),
    },
  ];
  if (isOwner()) columns.push({ label: "Actions", actions: true, cell: node => actionsCell(node, refresh) });
  return table({
    label: "Servers",
    columns,
    key: node => node.id,
    search: node => [node.name, ...node.public_ips].join(" "),
  });
}

/** @param {Api.NodeInfo} node */
function versionText({ version, commit }) {
  return commit ? `${version} (${commit})` : version;
}

/** @param {Api.ClusterStatus} status */
function notices(status) {
  const { tone, value, hint } = faultTolerance(status);
  const versions = new Set(status.nodes.map(node => node.version).filter(Boolean));
  return [
    notice(tone, h("strong", {}, `${value}. `), `${hint}.`),
    status.problem_messages.map(problem => notice(status.quorum ? "warn" : "bad", messageView(problem))),
    versions.size > 1 &&
      notice("warn", "The servers run different versions. Some new features wait until all of them are upgraded."),
  ];
}

function explanation() {
  return card(
    "How the servers share the work",
    h("p", {}, "Every server takes encoders and listeners. One working server keeps the station on air."),
    h(
      "p",
      {},
      "Up to five servers save each change, such as a new playlist. More than half of them must be reachable. Technical messages call a server a node, and these servers ",
      h("em", {}, "voters"),
      ".",
    ),
    h(
      "p",
      {},
      "Further servers only serve listeners, until one of the five stays away. Technical messages call them ",
      h("em", {}, "learners"),
      ".",
    ),
  );
}

/** @param {import("../../lib/page.js").Page} page */
export async function listTab({ signal, every }) {
  const [servers, summary, copies] = [serverTable(refresh), h("div", { class: "notices" }), h("div")];
  /** @type {Row[]} */
  let rows = [];
  async function refresh() {
    const [nodes, removals] = await Promise.all([api.all("nodes", { signal }), api.all("removals", { signal })]);
    for (const { name } of rows.filter(row => row.removal && !nodes.some(node => node.id === row.id)))
      toast(`${name} has left.`);
    rows = nodes.map(node => ({
      ...node,
      removal: removals.find(removal => removal.node === node.id),
      isOnly: nodes.length === 1,
    }));
    servers.update(rows);
  }
  const draw = () => {
    const status = clusterStatus();
    if (!status) return;
    patch(summary, notices(status));
    patch(
      copies,
      status.data.length
        ? facts(status.data.map(data => [dataName(data), copiesText(data)]))
        : h("p", {}, "Nothing is stored yet."),
    );
  };
  await refresh();
  draw();
  every(REFRESH_MS, refresh);
  onStatus(signal, draw);
  const add = isOwner() && button("Add a server", addServer, { kind: "primary", icon: "plus" });
  return [
    card({ title: "All servers", actions: add }, summary, servers.element),
    h(
      "div",
      { class: "columns" },
      card(
        {
          title: "Copies",
          description:
            "The servers copy data to each other, so that it survives a failure. Every server has all settings.",
        },
        copies,
      ),
      explanation(),
    ),
  ];
}
