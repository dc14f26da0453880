// The fields for the times of slots, shows and playlists.

import { h } from "../../lib/dom.js";
import { checkboxList, field, input, select, showFields } from "../../lib/form.js";
import { addDays, timeZone } from "../../lib/format.js";
import { button } from "../../lib/ui.js";
import { RUNS } from "./shows.js";
import { DAYS, clockOf, groupSlots, slotsOf, weekdayOf } from "./slots.js";

/** @typedef {import("./shows.js").Settings} Settings */
/** @typedef {import("./slots.js").SlotGroup} SlotGroup */

const NEW_SLOT_HOURS = 2;
/** A show that runs once, but that a single date cannot describe. Only the API and radioctl create such a show. */
const ONCE_IN_A_WEEK = ["once-in-a-week", "Once, in the week from its first date"];
/** A show that has only uploaded episodes. The Episodes page creates such a show. */
const NEVER = ["never", "Never: it is only a podcast"];

/**
 * @param {number} day
 * @param {number} hour
 * @returns {SlotGroup}
 */
export const newGroup = (day, hour) => ({
  days: [day],
  start: clockOf(hour * 60),
  end: clockOf(((hour + NEW_SLOT_HOURS) % 24) * 60),
  laterDays: null,
});
export const zoneHint = () => h("p", { class: "hint" }, `Times are in ${timeZone()}. The end may be after midnight.`);

/** @param {{start: string, end: string}} times */
export function timeFields({ start, end }) {
  const controls = [
    input("start", { type: "time", value: start, required: true }),
    input("end", { type: "time", value: end.replace("24:00", "00:00"), required: true }),
  ];
  return {
    element: h("div", { class: "times-pair" }, field("Start", controls[0]), field("End", controls[1])),
    read: () => ({ start: controls[0].value, end: controls[1].value }),
  };
}

/**
 * A date with a start and an end. `read` returns them as in "2027-01-05 20:00-22:00".
 * @param {string} date
 * @param {{start: string, end: string}} times
 */
export function datedFields(date, times) {
  const [day, clock] = [input("date", { type: "date", required: true, value: date }), timeFields(times)];
  return {
    element: h("fieldset", { class: "form" }, field("Date", day), clock.element),
    read: () => `${day.value} ${clock.read().start}-${clock.read().end.replace("00:00", "24:00")}`,
  };
}

/**
 * Weekdays with a start and an end. `read` returns their slots.
 * @param {SlotGroup} group
 */
export function groupFields(group) {
  const [days, clock] = [
    checkboxList(
      "Days",
      DAYS.map((name, day) => [String(day), name]),
    ),
    timeFields(group),
  ];
  days.write(group.days.map(String));
  days.element.classList.add("times-days");
  days.element.addEventListener("change", () =>
    days.element.querySelector("input")?.setCustomValidity(days.read().length > 0 ? "" : "Choose at least one day."),
  );
  const later =
    group.laterDays === null
      ? null
      : input("later_days", { type: "number", min: 0, max: 6, required: true, value: group.laterDays });
  return {
    element: h(
      "div",
      { class: "form" },
      days.element,
      clock.element,
      later && field("Days between the start and the end", later),
    ),
    read: () =>
      slotsOf({ days: days.read().map(Number).sort(), ...clock.read(), laterDays: later && Number(later.value) }),
  };
}

/**
 * One or more groups of weekly slots.
 * @param {SlotGroup[]} stored
 */
export function weeklyFields(stored) {
  /** @type {Set<ReturnType<typeof groupFields>>} */
  const groups = new Set();
  const list = h("div", { class: "form times-groups" });
  /** @param {SlotGroup} group */
  const add = group => {
    const fields = groupFields(group);
    const remove = () => {
      groups.delete(fields);
      fields.element.remove();
      more.focus();
    };
    fields.element.append(
      h("div", { class: "times-remove" }, button("Remove these times", remove, { small: true, kind: "danger" })),
    );
    groups.add(fields);
    return list.appendChild(fields.element);
  };
  const more = button("Add other times", () => add(newGroup(5, 12)).querySelector("input")?.focus(), {
    small: true,
    icon: "plus",
  });
  stored.forEach(add);
  return {
    element: h("fieldset", { class: "form" }, list, h("div", {}, more)),
    read: () => [...groups].flatMap(group => group.read()),
  };
}

/**
 * How often and when a show runs. `dates` holds its first and last date.
 * @param {Settings} settings
 * @param {{date: string, hour: number}} preset For a new show.
 */
export function showTimeFields({ name, slots = [], runs = "weekly", from, until }, preset) {
  const groups = slots.length > 0 ? groupSlots(slots) : [newGroup(weekdayOf(preset.date), preset.hour)];
  const needsWeek = runs === "once" && (slots.length > 1 || groups[0].laterDays !== null);
  const extra = name && slots.length === 0 ? NEVER : needsWeek && ONCE_IN_A_WEEK;
  const choice = select("runs", extra ? [...RUNS, extra] : RUNS, extra ? extra[0] : runs);
  const date = runs === "once" && from ? addDays(from, (groups[0].days[0] - weekdayOf(from) + 7) % 7) : preset.date;
  const [weekly, dated] = [weeklyFields(groups), datedFields(date, groups[0])];
  const [first, last] = [input("from", { type: "date", value: from }), input("until", { type: "date", value: until })];
  const dates = h(
    "fieldset",
    { class: "pair" },
    field("First date (optional)", first, { hint: "A show of every second week counts from it." }),
    field("Last date (optional)", last),
  );
  const update = () => {
    showFields(dated.element, choice.value === "once");
    for (const group of [weekly.element, dates]) showFields(group, !["once", NEVER[0]].includes(choice.value));
  };
  choice.addEventListener("change", update);
  update();
  return {
    dates,
    elements: [field("Runs", choice), weekly.element, dated.element, zoneHint()],
    /** @returns {Settings} */
    read: () => {
      if (choice.value === NEVER[0]) return { slots: [] };
      if (choice.value === "once") return { runs: "once", slots: [dated.read()] };
      return {
        runs: choice.value.replace(ONCE_IN_A_WEEK[0], "once"),
        slots: weekly.read(),
        from: first.value || null,
        until: last.value || null,
      };
    },
  };
}
