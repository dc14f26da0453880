import assert from "node:assert/strict";
import { test } from "node:test";

import { hourAt, linesOf, timeScale } from "../../web/pages/schedule/scale.js";
import { clockOf, inLanes, periodBlocks, slotBlocks, weekdayOf } from "../../web/pages/schedule/slots.js";

const MONDAY = "2023-10-23";

/** @param {import("../../web/pages/schedule/slots.js").Block} block */
const blockText = ({ day, start, end }) => `${day} ${clockOf(start)}-${clockOf(end)}`;
/** @param {string} text */
const slot = text => slotBlocks(text).map(blockText);
/** @type {(start: string, end: string) => string[]} */
const broadcast = (start, end) => periodBlocks({ start, end }, MONDAY).map(blockText);

/**
 * The lane of each period of one day, in the order of their starts.
 * @param {string[]} periods
 */
function lanes(...periods) {
  const blocks = periods.flatMap(period => slotBlocks(`Mon ${period}`));
  return inLanes(blocks).map(block => `${block.lane + 1} of ${block.lanes}`);
}

test("the week starts on Monday", () => {
  assert.deepEqual([MONDAY, "2023-10-29"].map(weekdayOf), [0, 6]);
});

test("an overnight period is split at midnight", () => {
  assert.deepEqual(slot("Tue 22:30-02:00"), ["1 22:30-24:00", "2 00:00-02:00"]);
  assert.deepEqual(broadcast("2023-10-24T22:30", "2023-10-25T02:00"), ["1 22:30-24:00", "2 00:00-02:00"]);
});

test("a period that ends at midnight has no block on the next day", () => {
  assert.deepEqual(slot("Sun 22:00-24:00"), ["6 22:00-24:00"]);
  assert.deepEqual(slot("Sat 22:00-Mon 00:00"), ["5 22:00-24:00", "6 00:00-24:00"]);
  assert.deepEqual(broadcast("2023-10-23T22:00", "2023-10-24T00:00"), ["0 22:00-24:00"]);
});

test("a weekly slot wraps from Sunday to Monday", () => {
  assert.deepEqual(slot("Sun 23:00-01:00"), ["6 23:00-24:00", "0 00:00-01:00"]);
  const wholeDays = [3, 4, 5, 6, 0, 1].map(day => `${day} 00:00-24:00`);
  assert.deepEqual(slot("Wed 10:00-Wed 09:00"), ["2 10:00-24:00", ...wholeDays, "2 00:00-09:00"]);
});

test("a broadcast continues in the neighbouring week instead of wrapping", () => {
  assert.deepEqual(broadcast("2023-10-22T23:00", "2023-10-23T01:00"), ["-1 23:00-24:00", "0 00:00-01:00"]);
  assert.deepEqual(broadcast("2023-10-29T23:00", "2023-10-30T01:00"), ["6 23:00-24:00", "7 00:00-01:00"]);
});

test("a broadcast within the repeated hour stays visible", () => {
  assert.deepEqual(broadcast("2023-10-29T02:45", "2023-10-29T02:15"), ["6 02:45-02:46"]);
});

test("shows that only touch have the full width", () => {
  assert.deepEqual(lanes("10:00-12:00", "08:00-10:00"), ["1 of 1", "1 of 1"]);
  assert.deepEqual(lanes(), []);
});

test("overlapping shows stand side by side, and do not narrow later ones", () => {
  assert.deepEqual(lanes("08:00-10:00", "09:00-11:00", "11:00-12:00"), ["1 of 2", "2 of 2", "1 of 1"]);
});

test("a chain of overlaps reuses lanes and has one width", () => {
  const chain = lanes("08:00-10:00", "09:00-14:00", "10:00-12:00", "11:00-13:00");
  assert.deepEqual(chain, ["1 of 3", "2 of 3", "1 of 3", "3 of 3"]);
});

/** @param {string[]} slots */
function scaled(...slots) {
  const blocks = slots.flatMap(slotBlocks).map(block => ({ ...block, lines: linesOf({ ...block, lanes: 1 }, false) }));
  const scale = timeScale(blocks);
  return { scale, heights: blocks.map(({ start, end }) => Number((scale[end] - scale[start]).toFixed(3))) };
}

test("long shows leave all hours equally high", () => {
  const { scale, heights } = scaled("Mon 06:00-09:00", "Tue 20:00-22:00");
  assert.deepEqual(heights, [5.25, 3.5]);
  assert.equal(Math.round(scale[1440]), 42);
});

test("each short show gets room for its text, and other hours keep their height", () => {
  const { scale, heights } = scaled("Mon 08:00-08:05", "Mon 08:05-08:10", "Mon 10:00-10:30", "Sun 23:59-24:00");
  assert.deepEqual(heights, [1.625, 1.625, 2.5, 1.625]);
  assert.equal((scale[13 * 60] - scale[12 * 60]).toFixed(3), "1.750");
});

test("a daily bulletin stretches the week once", () => {
  const once = scaled("Mon 08:00-08:05").scale[1440];
  assert.equal(scaled("Mon 08:00-08:05", "Tue 08:00-08:05", "Wed 08:00-08:05").scale[1440].toFixed(3), once.toFixed(3));
});

test("a click finds its hour on a stretched scale", () => {
  const { scale } = scaled("Mon 08:00-08:05", "Mon 08:05-08:10");
  const hours = [0, 8 * 60 + 7, 9 * 60 + 1, 1440].map(minute => hourAt(scale, scale[minute] / scale[1440]));
  assert.deepEqual(hours, [0, 8, 9, 23]);
});
