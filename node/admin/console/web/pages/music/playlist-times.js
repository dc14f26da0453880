// The fields that say when a playlist is due.

import { h } from "../../lib/dom.js";
import { checkbox, field, input, select, showFields } from "../../lib/form.js";
import { groupSlots } from "../schedule/slots.js";
import { weeklyFields, zoneHint } from "../schedule/time-fields.js";

const WEEKDAY_MORNINGS = { days: [0, 1, 2, 3, 4], start: "06:00", end: "10:00", laterDays: null };

/** @param {Partial<Api.PlaylistSettings>} settings */
export function timesFields({ slots = [], first_date: first, last_date: last, restart }) {
  const choices = [
    ["always", "All day, every day"],
    ["weekly", "At certain times of the week"],
  ];
  const choice = select("due", choices, slots.length > 0 ? "weekly" : "always");
  const weekly = weeklyFields(slots.length > 0 ? groupSlots(slots) : [WEEKDAY_MORNINGS]);
  weekly.element.append(zoneHint());
  const show = () => showFields(weekly.element, choice.value === "weekly");
  choice.addEventListener("change", show);
  show();
  return {
    elements: [
      h(
        "div",
        { class: "fields" },
        field("It is due", choice, { hint: "Listeners do not see these times." }),
        field("First date (optional)", input("first_date", { type: "date", value: first })),
        field("Last date (optional)", input("last_date", { type: "date", value: last })),
      ),
      h("div", { "data-field": "slots" }, weekly.element),
      checkbox("restart", "Begin from the top each time", {
        checked: Boolean(restart),
        hint: "Each of its times or shows begins with the first track or step. Otherwise it continues where it stopped.",
      }),
    ],
    /** @param {import("../../lib/form.js").Values} values */
    read: values => ({
      slots: choice.value === "weekly" ? weekly.read() : [],
      first_date: values.first_date || null,
      last_date: values.last_date || null,
      restart: "restart" in values,
    }),
  };
}
