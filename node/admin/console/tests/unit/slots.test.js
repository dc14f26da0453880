import assert from "node:assert/strict";
import { test } from "node:test";

import { formatSlot, groupSlots, groupText, parseSlot, slotsOf } from "../../web/pages/schedule/slots.js";

test("a slot has a last day only if it names one", () => {
  assert.deepEqual(parseSlot("Sun 23:00-01:00"), { day: 6, start: "23:00", end: "01:00", endDay: null });
  assert.deepEqual(parseSlot("Fri 22:00-Mon 06:00"), { day: 4, start: "22:00", end: "06:00", endDay: 0 });
});

test("slots keep their spelling when they are grouped for editing", () => {
  const slots = [
    "Mon 00:00-24:00",
    "Tue 20:00-Tue 19:00",
    "Wed 20:00-19:00",
    "Fri 22:00-Sun 00:00",
    "Sat 22:00-Mon 00:00",
    "Sun 23:00-01:00",
  ];
  assert.deepEqual(groupSlots(slots).flatMap(slotsOf), slots);
});

test("a slot that ends at midnight is written with 24:00", () => {
  assert.equal(formatSlot({ day: 0, start: "00:00", end: "00:00", endDay: null }), "Mon 00:00-24:00");
});

test("slots of several days form one group across the week's end", () => {
  assert.deepEqual(groupSlots(["Tue 22:00-Thu 06:00", "Sun 22:00-Tue 06:00"]), [
    { days: [1, 6], start: "22:00", end: "06:00", laterDays: 2 },
  ]);
});

test("slots on three or more days in a row are shown as a range", () => {
  /** @param {string[]} days */
  const mornings = (...days) => groupSlots(days.map(day => `${day} 06:00-09:00`)).map(groupText);
  assert.deepEqual(mornings("Mon", "Tue", "Wed"), ["Mon–Wed 06:00–09:00"]);
  assert.deepEqual(mornings("Sat", "Sun"), ["Sat, Sun 06:00–09:00"]);
  assert.deepEqual(mornings("Mon", "Tue", "Thu"), ["Mon, Tue, Thu 06:00–09:00"]);
  assert.deepEqual(groupSlots(["Fri 22:00-Sun 06:00"]).map(groupText), ["Fri 22:00–Sun 06:00"]);
});
