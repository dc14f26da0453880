// The audit log.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { formatDateTime } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState } from "../../lib/ui.js";
import { changeText, describeChange } from "../parts/changes.js";

/**
 * @param {string} label
 * @param {string} text
 */
function value(label, text) {
  return text && [h("dt", {}, label), h("dd", { class: "mono" }, text)];
}

/** @param {Api.AuditEntry} entry */
function change(entry) {
  const { what, subject, hasValues } = describeChange(entry);
  const summary = [h("strong", {}, what), subject && ` ${subject}`];
  if (!hasValues || (!entry.old && !entry.new)) return summary;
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
    search: entry => [entry.who, entry.from, changeText(entry), entry.target, entry.old, entry.new].join(" "),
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
  const description =
    "Up to 1,000 changes of each person, whether they were made in the console or by another program.";
  return [
    card(
      { title: "Audit log", description, actions: button("Refresh", refresh, { icon: "refresh" }) },
      entries.element,
    ),
  ];
}
