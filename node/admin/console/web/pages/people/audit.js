// The audit log.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { formatDateTime } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState } from "../../lib/ui.js";
import { changeText, describeChange, withBinOutcomes } from "../parts/changes.js";
import { changedValues } from "./audit-values.js";

/** @param {import("./audit-values.js").Row} row */
function valueRow({ label, before, after }) {
  const text = before && after ? [before, h("span", { class: "muted" }, " changed to "), after] : before || after;
  return [h("dt", {}, label || (after ? "Value" : "Earlier value")), h("dd", {}, text)];
}

/**
 * @param {Api.AuditEntry} entry
 * @param {Map<string, string>} mountLabels
 */
function change(entry, mountLabels) {
  const { what, subject, hasValues } = describeChange(entry);
  const summary = [h("strong", {}, what), subject && ` ${subject}`];
  const { rows, isCut } = changedValues(entry, key =>
    entry.action.startsWith("mount ") ? mountLabels.get(key) : undefined,
  );
  if (!hasValues || (rows.length === 0 && !isCut)) return summary;
  return h(
    "details",
    { class: "people-change" },
    h("summary", {}, summary),
    rows.length > 0 && h("dl", {}, rows.map(valueRow)),
    isCut && h("p", { class: "small muted" }, "The log keeps only the beginning of a long change."),
  );
}

/** @param {import("../../lib/page.js").Page} page */
export async function auditTab({ signal }) {
  const settings = await api.all("mount-settings", { signal });
  const mountLabels = new Map(settings.map(setting => [setting.field, setting.label]));
  /** @type {import("../../lib/table.js").Column<Api.AuditEntry>[]} */
  const columns = [
    { label: "Change", cell: entry => h("div", { class: "people-text" }, change(entry, mountLabels)) },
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
  const refresh = async () => entries.update(withBinOutcomes(await api.all("audit", { signal })));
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
