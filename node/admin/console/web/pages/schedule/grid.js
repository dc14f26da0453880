// The week grid. On a phone, the stylesheet turns it into a list per day.

import { h, patch, setText } from "../../lib/dom.js";
import { addDays, formatDay, fromLocalInput, toLocalInput, zonedParts } from "../../lib/format.js";
import { hourAt, linesOf, nameLines, timeScale } from "./scale.js";
import { DAYS, DAY_MINUTES, clockOf, inLanes } from "./slots.js";

/**
 * A broadcast or a DJ's time.
 * @typedef {object} Entry
 * @property {string} key Identifies it across updates.
 * @property {string} name
 * @property {string} kind A class: "dj", or the state of a broadcast.
 * @property {string} note
 * @property {number} colour
 * @property {import("./slots.js").Block[]} blocks
 * @property {(() => unknown) | null} open
 */

const HOURS = Array.from({ length: 24 }, (_, hour) => hour * 60);
/** The golden angle keeps any number of colours apart. */
const HUE_STEP = 137.5;

/**
 * @template {HTMLElement} E
 * @param {E} element
 * @param {Record<string, number>} values
 */
function withProperties(element, values) {
  for (const [name, value] of Object.entries(values)) element.style.setProperty(`--${name}`, String(value));
  return element;
}

/**
 * @param {import("./slots.js").Block & {entry: Entry, lane: number, lanes: number, lines: number}} block
 * @param {number[]} scale
 * @param {(key: string) => unknown} open
 */
function blockItem({ entry, day, start, end, lane, lanes, lines }, scale, open) {
  const times = `${clockOf(start)}–${clockOf(end)}`;
  const content = [
    h("strong", {}, entry.name),
    " ",
    h("span", {}, clockOf(start), h("span", { class: "schedule-end" }, `–${clockOf(end)}`)),
    entry.note && [" ", h("em", {}, entry.note)],
  ];
  const label = [`${entry.name} ${times}`, entry.note, DAYS[day]].filter(Boolean).join(", ");
  const classes = ["schedule-entry", entry.kind, lines === 1 && "short", lanes > 1 && "beside"].filter(Boolean);
  const attributes = { class: classes.join(" "), title: label, "data-key": entry.key };
  const item = h(
    "li",
    {},
    entry.open
      ? h("button", { ...attributes, type: "button", "aria-label": label, onclick: () => open(entry.key) }, content)
      : h("div", attributes, content),
  );
  return withProperties(item, {
    start: scale[start],
    length: scale[end] - scale[start],
    "name-lines": nameLines(scale[end] - scale[start], entry.note !== ""),
    lane,
    lanes,
    hue: (165 + entry.colour * HUE_STEP) % 360,
  });
}

/**
 * @param {((date: string, hour: number) => unknown) | null} add Called for a click on free time.
 */
export function weekGrid(add) {
  let shown = { monday: "", entries: /** @type {Entry[]} */ ([]), scale: timeScale([]) };
  /** A button outlasts updates, so it looks its entry up. @param {string} key */
  const open = key => shown.entries.find(entry => entry.key === key)?.open?.();
  const days = DAYS.map((name, day) => {
    const [heading, list] = [h("h3"), h("ul", { "aria-label": name })];
    list.addEventListener("click", event => {
      if (event.target === list)
        add?.(addDays(shown.monday, day), hourAt(shown.scale, event.offsetY / list.clientHeight));
    });
    return { heading, list, column: h("div", { class: "schedule-day" }, heading, list) };
  });
  const hours = HOURS.map(minute => h("span", {}, clockOf(minute)));
  const element = h(
    "div",
    { class: add ? "schedule-week editable" : "schedule-week" },
    h("div", { class: "schedule-hours", "aria-hidden": true }, hours),
    days.map(day => day.column),
  );

  /**
   * @param {string} monday
   * @param {Entry[]} entries
   * @param {number | null} onlyDay Gives one day the whole width.
   */
  function update(monday, entries, onlyDay) {
    const blocks = entries.flatMap(entry => entry.blocks.map(block => ({ ...block, entry })));
    /** @param {number} day */
    const isShown = day => onlyDay === null || day === onlyDay;
    const byDay = DAYS.map((_, day) =>
      inLanes(blocks.filter(block => block.day === day && isShown(day))).map(block => ({
        ...block,
        lines: linesOf(block, block.entry.note !== ""),
      })),
    );
    const scale = timeScale(byDay.flat());
    shown = { monday, entries, scale };
    element.classList.toggle("one-day", onlyDay !== null);
    const { hour, minute } = zonedParts(Date.now());
    withProperties(element, {
      now: scale[hour * 60 + minute],
      height: scale[DAY_MINUTES],
      days: onlyDay === null ? 7 : 1,
    });
    hours.forEach((label, index) => withProperties(label, { start: scale[HOURS[index]] }));
    days.forEach(({ heading, list, column }, day) => {
      const date = addDays(monday, day);
      setText(heading, `${DAYS[day].slice(0, 3)} ${formatDay(fromLocalInput(date))}`);
      column.hidden = !isShown(day);
      column.classList.toggle("today", toLocalInput(Date.now()).startsWith(date));
      patch(
        list,
        byDay[day].map(block => blockItem(block, scale, open)),
      );
    });
  }
  return { element, update };
}
