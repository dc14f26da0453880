// The week grid. On a phone, the stylesheet turns it into a list per day.

import { h, patch, setText } from "../../lib/dom.js";
import { addDays, formatDay, fromLocalInput, toLocalInput, zonedParts } from "../../lib/format.js";
import { DAYS, DAY_MINUTES, clockOf, inLanes } from "./slots.js";

/**
 * A broadcast or a DJ's slot.
 * @typedef {object} Entry
 * @property {string} key Identifies it across updates.
 * @property {string} name
 * @property {string} kind A class: "slot", or the state of a broadcast.
 * @property {string} note
 * @property {number} colour
 * @property {import("./slots.js").Block[]} blocks
 * @property {(() => unknown) | null} open
 */

const HOUR_LABELS = Array.from({ length: 12 }, (_, index) => clockOf(index * 120));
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
 * @param {import("./slots.js").Block & {entry: Entry, lane: number, lanes: number}} block
 * @param {(key: string) => unknown} open
 */
function blockItem({ entry, day, start, end, lane, lanes }, open) {
  const times = `${clockOf(start)}–${clockOf(end)}`;
  const content = [
    h("strong", {}, entry.name),
    " ",
    h("span", {}, times),
    entry.note && [" ", h("em", {}, entry.note)],
  ];
  const label = [`${entry.name} ${times}`, entry.note, DAYS[day]].filter(Boolean).join(", ");
  const attributes = { class: `schedule-slot ${entry.kind}`, title: label, "data-key": entry.key };
  const item = h(
    "li",
    {},
    entry.open
      ? h("button", { ...attributes, type: "button", "aria-label": label, onclick: () => open(entry.key) }, content)
      : h("div", attributes, content),
  );
  return withProperties(item, {
    start: start / DAY_MINUTES,
    length: (end - start) / DAY_MINUTES,
    lane,
    lanes,
    hue: (165 + entry.colour * HUE_STEP) % 360,
  });
}

/**
 * @param {((date: string, hour: number) => unknown) | null} add Called for a click on free time.
 * @returns {{element: HTMLElement, update: (monday: string, entries: Entry[]) => void}}
 */
export function weekGrid(add) {
  let shown = { monday: "", entries: /** @type {Entry[]} */ ([]) };
  /** A button outlasts updates, so it looks its entry up. @param {string} key */
  const open = key => shown.entries.find(entry => entry.key === key)?.open?.();
  const days = DAYS.map((name, day) => {
    const [heading, list] = [h("h3"), h("ul", { "aria-label": name })];
    list.addEventListener("click", event => {
      if (event.target === list)
        add?.(addDays(shown.monday, day), Math.min(23, Math.floor((24 * event.offsetY) / list.clientHeight)));
    });
    return { heading, list, column: h("div", { class: "schedule-day" }, heading, list) };
  });
  const element = h(
    "div",
    { class: add ? "schedule-week editable" : "schedule-week" },
    h(
      "div",
      { class: "schedule-hours", "aria-hidden": true },
      HOUR_LABELS.map(label => h("span", {}, label)),
    ),
    days.map(day => day.column),
  );

  /** @type {(monday: string, entries: Entry[]) => void} */
  function update(monday, entries) {
    shown = { monday, entries };
    const { hour, minute } = zonedParts(Date.now());
    withProperties(element, { now: (hour * 60 + minute) / DAY_MINUTES });
    const blocks = entries.flatMap(entry => entry.blocks.map(block => ({ ...block, entry })));
    days.forEach(({ heading, list, column }, day) => {
      const date = addDays(monday, day);
      setText(heading, `${DAYS[day].slice(0, 3)} ${formatDay(fromLocalInput(date))}`);
      column.classList.toggle("today", toLocalInput(Date.now()).startsWith(date));
      patch(
        list,
        inLanes(blocks.filter(block => block.day === day)).map(block => blockItem(block, open)),
      );
    });
  }
  return { element, update };
}
