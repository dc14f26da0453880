// One period of a mount's timeline: its totals, its chart, its outages, and all that was on air.

import { errorText } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { formatNumber, plural } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, card, emptyState, notice, stat } from "../../lib/ui.js";
import { changeText } from "../parts/changes.js";
import { chart } from "./chart.js";
import { recordingControls } from "./listen.js";
import {
  around,
  changedSettings,
  colourOf,
  detailText,
  headline,
  lengthText,
  momentText,
  shareText,
  timeOrNone,
} from "./wording.js";

/** @typedef {import("../../lib/dom.js").Child} Child */
/** @typedef {(entry: Api.TimelineEntry) => Child} Buttons */
/** @typedef {{time_ms: number, length: string, text: string, content: Child, entry?: Api.TimelineEntry}} Row */

/** The most alerts and changes that are named with one outage. The table has them all. */
const RELATED_MAX = 6;

/** @param {Api.TimelineAlert} alert */
const alertText = alert => `${alert.title}${alert.is_delivered ? "" : " (the message could not be delivered)"}`;
/** @param {Api.AuditEntry} change */
const changeLine = change => `${changeText(change)}${changedSettings(change)}, by ${change.who}`;

/** @param {Api.AirTime} total */
function totals(total) {
  return h(
    "div",
    { class: "stats" },
    stat("On air", shareText(total.on_air_share), total.idle_ms > 0 && "of the scheduled time"),
    stat("Outages", formatNumber(total.outages), total.outages > 0 && `${timeOrNone(total.outage_ms)} in all`),
    stat("Fallback", timeOrNone(total.fallback_ms)),
    stat("Unknown", timeOrNone(total.unknown_ms), total.unknown_ms > 0 && "not counted as on air"),
  );
}

/**
 * @param {Api.TimelineEntry} outage
 * @param {Api.Timeline} timeline
 */
function related(outage, timeline) {
  const { alerts, changes } = around(outage, timeline);
  const lines = [
    ...alerts.map(alert => `Alert: ${alertText(alert)}`),
    ...changes.toReversed().map(change => `Change on ${momentText(change.at_ms)}: ${changeLine(change)}`),
  ];
  const more = lines.length - RELATED_MAX;
  const shown = more > 0 ? [...lines.slice(0, RELATED_MAX), `${more} more in the table below`] : lines;
  const items = shown.map(line => h("li", {}, line));
  return items.length > 0 && h("ul", { class: "timeline-related small" }, items);
}

/**
 * @param {string} label
 * @param {Row[]} rows
 * @param {Buttons | null} buttons
 */
function rowTable(label, rows, buttons) {
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    { label: "What", wide: true, cell: row => h("div", { class: "timeline-text" }, row.content) },
    { label: "Start", cell: row => h("span", { class: "nowrap" }, momentText(row.time_ms)) },
    { label: "Length", cell: row => row.length && h("span", { class: "nowrap" }, row.length) },
  ];
  if (buttons && rows.some(row => row.entry?.recording))
    columns.push({ label: "", actions: true, cell: row => row.entry && buttons(row.entry) });
  const indexes = new Map(rows.map((row, index) => [row, index]));
  const list = table({ label, columns, key: row => indexes.get(row) ?? 0, search: row => row.text, pageSize: 50 });
  list.update(rows.toSorted((a, b) => b.time_ms - a.time_ms));
  return list.element;
}

/**
 * @param {Api.TimelineEntry} entry
 * @param {Child} [more]
 * @returns {Row}
 */
function entryRow(entry, more) {
  const detail = detailText(entry);
  const content = h(
    "div",
    {},
    h("strong", {}, h("i", { class: `timeline-${colourOf(entry)}` }), headline(entry)),
    detail && h("div", { class: entry.is_outage ? null : "muted" }, detail),
    more,
  );
  return { time_ms: entry.from_ms, length: lengthText(entry), text: `${headline(entry)} ${detail}`, content, entry };
}

/**
 * @param {Api.Timeline} timeline
 * @returns {Row[]}
 */
function allRows({ entries, alerts, changes }) {
  return [
    ...entries.map(entry => entryRow(entry)),
    ...alerts.map(alert => ({
      time_ms: alert.from_ms,
      length: lengthText(alert),
      text: `Alert ${alertText(alert)}`,
      content: [badge("Alert", "warn"), " ", alertText(alert)],
    })),
    ...changes.map(change => ({
      time_ms: change.at_ms,
      length: "",
      text: `Change ${changeLine(change)}`,
      content: [badge("Change", "info"), " ", changeLine(change)],
    })),
  ];
}

/** @param {Api.HistoryCoverage} coverage */
export function coverageNotice({ warnings }) {
  const lines = warnings.map(text => h("p", { class: "small" }, errorText(text)));
  return lines.length > 0 && notice("warn", h("p", {}, "Some records may be missing."), lines);
}

/**
 * @param {string} mount
 * @param {string} title
 * @param {import("./wording.js").Range} range
 * @param {Api.Timeline} timeline
 * @param {AbortSignal} signal
 */
export function dayView(mount, title, range, timeline, signal) {
  if (timeline.entries.length === 0) {
    const text = `The history has no records of ${mount} for this time. Choose another day.`;
    return [coverageNotice(timeline.coverage), card(title, emptyState({ icon: "clock", title: "No records", text }))];
  }
  const recordings = canEdit(mount) ? recordingControls(mount, signal) : null;
  const buttons = recordings && recordings.buttons;
  const outages = timeline.entries.filter(it => it.is_outage).map(it => entryRow(it, related(it, timeline)));
  return [
    coverageNotice(timeline.coverage),
    totals(timeline.total),
    card(title, chart(timeline.entries, range)),
    outages.length > 0 &&
      card(
        { title: "Outages", description: `${plural(outages.length, "time")} in which listeners heard nothing.` },
        rowTable("Outages", outages, buttons),
      ),
    card(
      { title: "What was on air", description: "Newest first, with the alerts and the changes of that time." },
      rowTable("What was on air", allRows(timeline), buttons),
    ),
    recordings?.element,
  ];
}
