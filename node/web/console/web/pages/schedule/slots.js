// Reads the API's weekly slots, and arranges them by day.

export const DAYS = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
export const DAY_MINUTES = 1440;
const WEEK_MINUTES = 7 * DAY_MINUTES;

/** @typedef {{day: number, start: string, end: string, endDay: number | null}} Slot Days count from 0 for Monday. */
/**
 * The part of a slot that lies within one day.
 * @typedef {object} Block
 * @property {Api.Dj} dj
 * @property {string} slot
 * @property {number} day
 * @property {number} start Minutes since midnight.
 * @property {number} end
 * @property {number} lane Blocks that overlap are shown side by side, in `lanes` lanes.
 * @property {number} lanes
 */

/** @param {string} clock Such as "20:30". */
const minutesOf = clock => Number(clock.slice(0, 2)) * 60 + Number(clock.slice(3));
/** @param {string} name */
const dayOf = name => DAYS.findIndex(day => day.startsWith(name));

/** @param {number} minutes */
export function clockOf(minutes) {
  return [Math.floor(minutes / 60), minutes % 60].map(part => String(part).padStart(2, "0")).join(":");
}

/**
 * @param {string} text "Tue 20:00-22:00" or "Fri 22:00-Sun 06:00".
 * @returns {Slot}
 */
export function parseSlot(text) {
  const [day, start, ...rest] = text.split(/[ -]/);
  return { day: dayOf(day), start, end: rest[rest.length - 1], endDay: rest.length > 1 ? dayOf(rest[0]) : null };
}

/** @param {Slot} slot */
export function formatSlot({ day, start, end, endDay }) {
  const last = endDay === null ? end.replace("00:00", "24:00") : `${DAYS[endDay].slice(0, 3)} ${end}`;
  return `${DAYS[day].slice(0, 3)} ${start}-${last}`;
}

/**
 * @param {Api.Dj} dj
 * @param {string} slot
 * @returns {Block[]}
 */
function split(dj, slot) {
  const { day, start, end, endDay } = parseSlot(slot);
  const first = day * DAY_MINUTES + minutesOf(start);
  let last = (endDay ?? day) * DAY_MINUTES + minutesOf(end);
  if (last <= first) last += endDay === null ? DAY_MINUTES : WEEK_MINUTES;
  const blocks = [];
  for (let index = day; index * DAY_MINUTES < last; index++) {
    const midnight = index * DAY_MINUTES;
    blocks.push({ dj, slot, day: index % 7, start: Math.max(0, first - midnight), end: Math.min(DAY_MINUTES, last - midnight), lane: 0, lanes: 1 });
  }
  return blocks;
}

/**
 * Sets the lanes of one day's blocks.
 * @param {Block[]} blocks In the order of their start.
 */
function assignLanes(blocks) {
  /** The blocks that are connected by overlaps. @type {Block[]} */
  let group = [];
  /** @type {number[]} */
  let laneEnds = [];
  for (const block of blocks) {
    if (laneEnds.every(end => end <= block.start)) [group, laneEnds] = [[], []];
    const free = laneEnds.findIndex(end => end <= block.start);
    block.lane = free < 0 ? laneEnds.length : free;
    laneEnds[block.lane] = block.end;
    group.push(block);
    for (const member of group) member.lanes = laneEnds.length;
  }
  return blocks;
}

/**
 * The blocks of each day of the week, in the order of their start.
 * @param {Api.Dj[]} djs
 */
export function blocksByDay(djs) {
  const blocks = djs.flatMap(dj => dj.slots.flatMap(slot => split(dj, slot))).sort((a, b) => a.start - b.start);
  return DAYS.map((_, day) => assignLanes(blocks.filter(block => block.day === day)));
}
