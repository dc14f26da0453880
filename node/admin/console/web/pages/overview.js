// The overview: listeners, mounts, nodes and problems, live.

import { messageView } from "../lib/advice.js";
import { api, errorText } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { formatBitrate, formatDuration, formatNumber, plural } from "../lib/format.js";
import { mountHref } from "../lib/page.js";
import { isOwner } from "../lib/session.js";
import { awaitStatus, clusterStatus, onStatus, statusFailure } from "../lib/status.js";
import { table } from "../lib/table.js";
import { announce } from "../lib/toast.js";
import { badge, card, linkButton, meter, notice, pageHeader, stat } from "../lib/ui.js";
import { checklist } from "./overview/checklist.js";
import { listenerChart } from "./parts/listener-chart.js";
import { MOUNTS_REFRESH_MS, mountTable, newMountButton } from "./parts/mount-table.js";
import {
  backupText,
  copiesText,
  dataName,
  faultTolerance,
  isUnreachable,
  roleText,
  stateBadge,
} from "./servers/wording.js";

/** Further problems are behind a disclosure, so that they do not push the rest off the screen. */
const PROBLEMS_SHOWN = 4;
/** One failed source can impair a thousand mounts. The table of mounts lists them all. */
const IMPAIRED_MOUNTS_NAMED = 20;

/** @param {Api.ClusterStatus} status */
function figures(status) {
  const running = status.nodes.filter(node => !isUnreachable(node));
  const bytesPerS = running.reduce((sum, node) => sum + node.sent_bytes_per_s, 0);
  const { tone, value, hint } = faultTolerance(status);
  const mountsHint = status.mounts_impaired
    ? `${formatNumber(status.mounts_impaired)} without a working source`
    : "With audio now";
  return [
    stat("Listeners now", formatNumber(status.listeners), "On all mounts"),
    stat("Mounts playing", `${formatNumber(status.mounts_playing)} of ${formatNumber(status.mounts)}`, mountsHint),
    stat("Bandwidth", formatBitrate(8 * bytesPerS), `From ${plural(running.length, "node")}`),
    stat("Cluster", h("span", { class: `stat-words tone-text tone-${tone}` }, value), hint),
  ];
}

/** @param {Api.NodeInfo} node */
function nodeLoad(node) {
  if (isUnreachable(node))
    return (
      node.heard_ms !== null && h("span", { class: "muted small" }, `Last seen ${formatDuration(node.heard_ms)} ago`)
    );
  const bitsPerS = 8 * node.sent_bytes_per_s;
  const shares = [
    node.max_clients && node.listeners / node.max_clients,
    node.bwlimit_mbit_per_s && bitsPerS / (node.bwlimit_mbit_per_s * 1e6),
  ];
  const share = Math.max(...shares);
  return [
    h(
      "div",
      { class: "small nowrap" },
      formatBitrate(bitsPerS),
      h("span", { class: "muted" }, ` · ${formatNumber(100 * share)} %`),
    ),
    meter(share, `Capacity in use on ${node.name}`),
  ];
}

/**
 * The copies of the history and the recordings, and the last backup.
 * @param {Api.ClusterStatus} status
 */
function storedData({ data, last_backup }) {
  /** @param {string} label @param {string} text */
  const line = (label, text) => h("p", { class: "small" }, h("strong", {}, `${label}: `), text);
  return [...data.map(kind => line(dataName(kind), copiesText(kind))), line("Last backup", backupText(last_backup))];
}

function nodeTable() {
  return table({
    label: "Nodes",
    pageSize: 6,
    key: (/** @type {Api.NodeInfo} */ node) => node.id,
    columns: [
      {
        label: "Node",
        sort: node => node.name,
        cell: node => [h("strong", {}, node.name), h("div", { class: "muted small" }, roleText(node))],
      },
      { label: "State", cell: stateBadge },
      { label: "Load", cell: nodeLoad },
      {
        label: "Listeners",
        numeric: true,
        sort: node => node.listeners,
        cell: node => !isUnreachable(node) && formatNumber(node.listeners),
      },
    ],
  });
}

/**
 * @param {Api.ClusterStatus} status
 * @param {Api.MountRow[]} mounts
 */
function problemNotices(status, mounts) {
  const impaired = mounts.filter(mount => mount.impaired);
  const unnamed = impaired.length - IMPAIRED_MOUNTS_NAMED;
  const named = impaired
    .slice(0, IMPAIRED_MOUNTS_NAMED)
    .map(({ name, playing, reason }) =>
      notice(
        "warn",
        h("a", { href: mountHref(name) }, name),
        ` ${playing === "fallback" ? "plays its fallback" : "has no audio"}: ${reason}. `,
        reason.includes("relay")
          ? "Check the relay's URLs in the mount's settings."
          : "Start its encoder, or check the encoder's connection.",
      ),
    );
  return [
    ...status.problem_messages.map(problem => notice(status.quorum ? "warn" : "bad", messageView(problem))),
    ...named,
    ...(unnamed > 0
      ? [notice("warn", `The table below lists ${plural(unnamed, "more mount")} without a working source.`)]
      : []),
    ...status.rejected_sources.map(rejection =>
      notice("info", `${rejection} Compare the encoder's settings with the mount's page.`),
    ),
  ];
}

function problemCard() {
  const [first, rest] = [h("div", { class: "notices" }), h("div", { class: "notices" })];
  const summary = h("summary");
  const more = h("details", {}, summary, rest);
  const element = card("Needs attention", first, more);
  /** @param {HTMLElement[]} notices */
  const update = notices => {
    element.hidden = notices.length === 0;
    more.hidden = notices.length <= PROBLEMS_SHOWN;
    patch(first, notices.slice(0, PROBLEMS_SHOWN));
    patch(summary, `${formatNumber(notices.length - PROBLEMS_SHOWN)} more`);
    patch(rest, notices.slice(PROBLEMS_SHOWN));
  };
  return { element, update };
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const { signal } = page;
  const [stats, health, stored] = [h("div", { class: "stats" }), h("span"), h("div", { class: "overview-stored" })];
  const [mounts, nodes, problems, chart] = [mountTable(10), nodeTable(), problemCard(), listenerChart(page)];
  /** @type {[Api.MountRow[], unknown]} */
  let [rows] = await Promise.all([api.all("mounts", { signal }), awaitStatus(signal)]);
  if (!clusterStatus()) throw new Error(errorText(statusFailure()));
  const setup = isOwner() ? await checklist(page) : null;

  let previousHealth = clusterStatus()?.health;
  const draw = () => {
    const status = clusterStatus();
    if (!status) return;
    setup?.update(status, rows);
    patch(stats, figures(status));
    patch(
      health,
      status.health === "healthy"
        ? badge("Healthy", "ok")
        : status.quorum
          ? badge("Degraded", "warn")
          : badge("No majority", "bad"),
    );
    nodes.update(status.nodes.toSorted((a, b) => Number(isUnreachable(b)) - Number(isUnreachable(a))));
    patch(stored, storedData(status));
    problems.update(problemNotices(status, rows));
    // Screen readers hear only changes of health, not the figures. The banner reports a lost majority.
    if (status.health !== previousHealth && status.quorum) announce(`The cluster is ${status.health}.`);
    previousHealth = status.health;
  };
  mounts.update(rows);
  draw();
  onStatus(signal, draw);
  page.every(MOUNTS_REFRESH_MS, async () => {
    rows = await api.all("mounts", { signal });
    mounts.update(rows);
    draw();
  });
  page.root.append(
    pageHeader("Overview", { actions: newMountButton() }),
    ...(setup ? [setup.element] : []),
    stats,
    problems.element,
    card("Mounts", mounts.element),
    h(
      "div",
      { class: "columns level" },
      chart,
      card(
        {
          title: "Nodes",
          actions: [health, linkButton("Manage", "#/servers", { small: true, ariaLabel: "Manage the servers" })],
        },
        nodes.element,
        stored,
      ),
    ),
  );
}
