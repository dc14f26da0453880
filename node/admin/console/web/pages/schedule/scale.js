// The time axis of the week grid. It stretches where periods are too short for their text, so none covers another.

import { DAY_MINUTES } from "./slots.js";

/** In rem, as are all heights here. */
const HOUR_HEIGHT = 1.75;
/** By the number of lines of text. One line is still large enough to click. */
const BLOCK_HEIGHTS = [0, 1.625, 2.5, 3.6, 4.7];
const LINE_HEIGHT = 1.1;
/** A shorter period has one line, with its start and its name. */
const TWO_LINES_FROM_MINUTES = 30;

/**
 * The lines of text that a block needs. Beside another block, it is so narrow that its name needs two.
 * @param {{start: number, end: number, lanes: number}} block
 * @param {boolean} hasNote
 */
export function linesOf({ start, end, lanes }, hasNote) {
  const lines = 2 + Number(hasNote) + Number(lanes > 1);
  return lines === 2 && end - start < TWO_LINES_FROM_MINUTES ? 1 : lines;
}

/**
 * The lines that a block of this height has for its name, above its time and its note.
 * @param {number} height
 * @param {boolean} hasNote
 */
export const nameLines = (height, hasNote) =>
  Math.max(1, 1 + Math.floor((height - BLOCK_HEIGHTS[2]) / LINE_HEIGHT + 0.01) - Number(hasNote));

/**
 * The distance from the top of the grid for each minute of the day, up to and including 24:00. All days share it.
 * @param {{start: number, end: number, lines: number}[]} blocks
 */
export function timeScale(blocks) {
  const heights = Array.from({ length: DAY_MINUTES }, () => HOUR_HEIGHT / 60);
  // Short blocks go first, because the room that they take also serves the longer ones around them.
  for (const { start, end, lines } of blocks.toSorted((a, b) => a.end - a.start - (b.end - b.start))) {
    const lacking = BLOCK_HEIGHTS[lines] - heights.slice(start, end).reduce((sum, height) => sum + height, 0);
    for (let minute = start; lacking > 0 && minute < end; minute++) heights[minute] += lacking / (end - start);
  }
  let top = 0;
  return [0, ...heights.map(height => (top += height))];
}

/**
 * @param {number[]} scale
 * @param {number} fraction Of the grid's height.
 */
export function hourAt(scale, fraction) {
  const minute = scale.findLastIndex(top => top <= fraction * scale[DAY_MINUTES]);
  return Math.min(23, Math.max(0, Math.floor(minute / 60)));
}
