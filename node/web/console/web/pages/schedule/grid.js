// The week grid. On a phone, the stylesheet turns it into a list per day.

import { h, patch } from "../../lib/dom.js";
import { zonedParts } from "../../lib/format.js";
import { DAYS, DAY_MINUTES, blocksByDay, clockOf } from "./slots.js";

/** @typedef {{add: (day: number, hour: number) => unknown, edit: (dj: string, slot: string) => unknown}} Actions */

const HOUR_LABELS = Array.from({ length: 12 }, (_, index) => clockOf(index * 120));
/** The golden angle keeps the colours of any number of DJs apart. */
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
 * @param {import("./slots.js").Block} block
 * @param {number} colour
 * @param {Actions | null} actions
 */
function blockItem({ dj, slot, day, start, end, lane, lanes }, colour, actions) {
  const times = `${clockOf(start)}–${clockOf(end)}`;
  const content = [h("strong", {}, dj.name), " ", h("span", {}, times)];
  const attributes = { class: "schedule-slot", title: `${dj.name}, ${slot}` };
  const item = h("li", {}, actions
    ? h("button", { ...attributes, type: "button", "aria-label": `${dj.name} ${times}, ${DAYS[day]}`, onclick: () => actions.edit(dj.name, slot) }, content)
    : h("div", attributes, content));
  return withProperties(item, { start: start / DAY_MINUTES, length: (end - start) / DAY_MINUTES, lane, lanes, hue: (165 + colour * HUE_STEP) % 360 });
}

/**
 * @param {Actions | null} actions Null if the user may not change the schedule.
 * @returns {{element: HTMLElement, update: (djs: Api.Dj[]) => void}}
 */
export function weekGrid(actions) {
  const lists = DAYS.map((name, day) => {
    const list = h("ul", { "aria-label": name });
    list.addEventListener("click", event => {
      if (event.target === list) actions?.add(day, Math.min(23, Math.floor(24 * event.offsetY / list.clientHeight)));
    });
    return list;
  });
  const columns = DAYS.map((name, day) => h("div", { class: "schedule-day" }, h("h2", {}, name), lists[day]));
  const element = h("div", { class: actions ? "schedule-week editable" : "schedule-week" },
    h("div", { class: "schedule-hours", "aria-hidden": true }, HOUR_LABELS.map(label => h("span", {}, label))), columns);

  /** @param {Api.Dj[]} djs */
  function update(djs) {
    const { weekday, hour, minute } = zonedParts(Date.now());
    withProperties(element, { now: (hour * 60 + minute) / DAY_MINUTES });
    blocksByDay(djs).forEach((blocks, day) => {
      columns[day].classList.toggle("today", day === weekday);
      patch(lists[day], blocks.map(block => blockItem(block, djs.indexOf(block.dj), actions)));
    });
  }
  return { element, update };
}
