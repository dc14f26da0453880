// The audit log.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { formatDateTime } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState } from "../../lib/ui.js";

/** The log describes these changes only as stored keys. Webhooks and alerts have URLs that may be secret. */
const STORED_KEYS = [
  { prefix: "autoradio/cluster/hooks", text: "Webhooks changed" },
  { prefix: "autoradio/cluster/alerts", text: "Alerts changed" },
  { prefix: "autoradio/jobs/operations/backup", text: "Backup started" },
  { prefix: "autoradio/jobs/operations/restore", text: "Copy of restored audio started" },
  { prefix: "autoradio/jobs/operations/removal/", text: "Removal of a server started" },
];

/**
 * @param {string} label
 * @param {string} text
 */
function value(label, text) {
  return text && [h("dt", {}, label), h("dd", { class: "mono" }, text)];
}

/** @param {Api.AuditEntry} entry */
function change(entry) {
  const stored = STORED_KEYS.find(({ prefix }) => entry.target.startsWith(prefix));
  if (stored) return h("strong", {}, stored.text);
  const action = entry.action.charAt(0).toUpperCase() + entry.action.slice(1);
  const summary = [h("strong", {}, action), entry.target && ` ${entry.target}`];
  if (!entry.old && !entry.new) return summary;
  return h(
    "details",
    { class: "people-change" },
    h("summary", {}, summary),
    h("dl", {}, value("Before", entry.old), value("After", entry.new)),
  );
}

/** @param {import("../../lib/page.js").Page} page */
export async function auditTab({ signal }) {
  /** @type {import("../../lib/table.js").Column<Api.AuditEntry>[]} */
  const columns = [
    { label: "Change", cell: entry => h("div", { class: "people-text" }, change(entry)) },
    {
      label: "By",
      cell: entry => [
        h("div", { class: "people-text" }, entry.who),
        h("div", { class: "small muted people-text" }, entry.from),
      ],
    },
    { label: "Time", cell: entry => h("span", { class: "nowrap" }, formatDateTime(entry.at_ms)) },
  ];
  const entries = table({
    label: "Audit log",
    columns,
    key: entry => entry.seq,
    pageSize: 25,
    search: entry => [entry.who, entry.from, entry.action, entry.target, entry.old, entry.new].join(" "),
    empty: emptyState({
      icon: "clock",
      title: "No changes yet",
      text: "Create a mount or change a setting, and the change appears here.",
    }),
  });
  // The log is not polled, because new entries would move the one that is being read.
  const refresh = async () => entries.update(await api.all("audit", { signal }));
  await refresh();
  entries.element.classList.add("people-audit");
  const description = "Up to 1,000 changes of each person, from the console, the API, radioctl and etcdctl.";
  return [
    card(
      { title: "Audit log", description, actions: button("Refresh", refresh, { icon: "refresh" }) },
      entries.element,
    ),
  ];
}
