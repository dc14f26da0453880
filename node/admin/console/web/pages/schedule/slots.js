// Reads the API's weekly slots, and arranges periods by day.

export const DAYS = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
export const DAY_MINUTES = 1440;
const WEEK_MINUTES = 7 * DAY_MINUTES;

/** @typedef {{day: number, start: string, end: string, endDay: number | null}} Slot Days count from 0 for Monday. */
/** @typedef {{days: number[], start: string, end: string, laterDays: number | null}} SlotGroup `laterDays` is set if the slots name their last day. */
/**
 * The part of a period that lies within one day.
 * @typedef {object} Block
 * @property {number} day
 * @property {number} start Minutes since midnight.
 * @property {number} end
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
 * Joins the slots that differ only in their day.
 * @param {string[]} slots
 */
export function groupSlots(slots) {
  /** @type {Map<string, SlotGroup>} */
  const groups = new Map();
  for (const { day, start, end, endDay } of slots.map(parseSlot)) {
    const laterDays = endDay === null ? null : (endDay - day + 7) % 7;
    const key = `${start} ${end} ${laterDays}`;
    groups.set(key, { days: [...(groups.get(key)?.days ?? []), day], start, end, laterDays });
  }
  return [...groups.values()];
}

/** @param {SlotGroup} group */
export function slotsOf({ days, start, end, laterDays }) {
  return days.map(day => formatSlot({ day, start, end, endDay: laterDays === null ? null : (day + laterDays) % 7 }));
}

/**
 * Such as "Mon–Fri 06:00–09:00".
 * @param {SlotGroup} group
 */
export function groupText(group) {
  const { days, start, end, laterDays } = group;
  if (laterDays !== null) return slotsOf(group).join(", ").replaceAll("-", "–");
  const names = days.map(day => DAYS[day].slice(0, 3));
  const isRange = days.length > 2 && days.every((day, index) => day === days[0] + index);
  return `${isRange ? `${names[0]}–${names.at(-1)}` : names.join(", ")} ${start}–${end}`;
}

/**
 * @param {number} first Minutes since the start of Monday.
 * @param {number} last
 * @returns {Block[]} Their days may lie outside the week.
 */
function split(first, last) {
  const blocks = [];
  for (let day = Math.floor(first / DAY_MINUTES); day * DAY_MINUTES < last; day++) {
    const midnight = day * DAY_MINUTES;
    blocks.push({ day, start: Math.max(0, first - midnight), end: Math.min(DAY_MINUTES, last - midnight) });
  }
  return blocks;
}

/** @param {string} slot */
export function slotBlocks(slot) {
  const { day, start, end, endDay } = parseSlot(slot);
  const first = day * DAY_MINUTES + minutesOf(start);
  let last = (endDay ?? day) * DAY_MINUTES + minutesOf(end);
  if (last <= first) last += endDay === null ? DAY_MINUTES : WEEK_MINUTES;
  return split(first, last).map(block => ({ ...block, day: block.day % 7 }));
}

/**
 * @param {{start: string, end: string}} period Local times, such as "2027-01-05T20:00".
 * @param {string} monday The week's first date.
 */
export function periodBlocks({ start, end }, monday) {
  const [first, last] = [start, end].map(time => (Date.parse(`${time}Z`) - Date.parse(monday)) / 60_000);
  // A period in the hour that the clocks repeat can end at or before its local start.
  return split(first, Math.max(last, first + 1));
}

/**
 * Puts blocks that overlap side by side, in `lanes` lanes.
 * @template {Block} T
 * @param {T[]} blocks Those of one day.
 */
export function inLanes(blocks) {
  const placed = blocks.map(block => ({ ...block, lane: 0, lanes: 1 })).sort((a, b) => a.start - b.start);
  /** The blocks that are connected by overlaps. @type {typeof placed} */
  let group = [];
  /** @type {number[]} */
  let laneEnds = [];
  for (const block of placed) {
    if (laneEnds.every(end => end <= block.start)) [group, laneEnds] = [[], []];
    const free = laneEnds.findIndex(end => end <= block.start);
    block.lane = free < 0 ? laneEnds.length : free;
    laneEnds[block.lane] = block.end;
    group.push(block);
    for (const member of group) member.lanes = laneEnds.length;
  }
  return placed;
}

/**
 * The weekday of a date, from 0 for Monday.
 * @param {string} date
 */
export const weekdayOf = date => (new Date(date).getUTCDay() + 6) % 7;
