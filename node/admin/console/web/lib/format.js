// Formats numbers and times. Times are in the cluster's time zone, not the browser's.

import { session } from "./session.js";

const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const DAY_MS = 86_400_000;
/** @type {[string, number][]} */
const UNITS_MS = [
  ["d", DAY_MS],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
  ["ms", 1],
];

/** Formatters are slow to create. @type {Map<number, Intl.NumberFormat>} */
const numberFormats = new Map();
/** @type {{zone: string, format: Intl.DateTimeFormat} | undefined} */
let clock;

/** @param {number} number */
const twoDigits = number => String(number).padStart(2, "0");

/**
 * @param {number} number
 * @param {number} [digits] The maximum number of decimal places.
 */
export function formatNumber(number, digits = 0) {
  const format = numberFormats.get(digits) ?? new Intl.NumberFormat("en", { maximumFractionDigits: digits });
  numberFormats.set(digits, format);
  return format.format(number);
}

/**
 * @param {number} count
 * @param {string} noun A noun whose plural ends in "s".
 */
export function plural(count, noun) {
  return `${formatNumber(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/**
 * @param {number} value
 * @param {string[]} units Each is 1,000 times the one before.
 */
function scaled(value, units) {
  let index = 0;
  for (; value >= 999.5 && index < units.length - 1; index++) value /= 1000;
  return `${formatNumber(value, value < 100 ? 1 : 0)} ${units[index]}`;
}

/** @param {number} bytes */
export const formatBytes = bytes => scaled(bytes, ["B", "kB", "MB", "GB", "TB"]);
/** @param {number} bitsPerS */
export const formatBitrate = bitsPerS => scaled(bitsPerS / 1000, ["kbit/s", "Mbit/s", "Gbit/s"]);

/**
 * A duration in its two largest units, such as "2 h 5 min".
 * @param {number} ms
 */
export function formatDuration(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  const amounts = [Math.floor(s / 86_400), Math.floor(s / 3600) % 24, Math.floor(s / 60) % 60, s % 60];
  const first = amounts.findIndex(amount => amount > 0);
  if (first < 0) return "0 s";
  const parts = ["d", "h", "min", "s"].map((unit, index) => (amounts[index] ? `${amounts[index]} ${unit}` : ""));
  return parts
    .slice(first, first + 2)
    .join(" ")
    .trim();
}

/**
 * An exact duration in one unit, as a user would type it, such as "90s".
 * @param {number} ms
 */
export function durationText(ms) {
  const [unit, unitMs] = UNITS_MS.find(([, size]) => ms >= size && ms % size === 0) ?? ["s", 1000];
  return `${ms / unitMs}${unit}`;
}

/** @param {string} zone */
function clockFormat(zone) {
  /** @type {Intl.DateTimeFormatOptions} */
  const fields = {
    year: "numeric",
    month: "numeric",
    day: "numeric",
    hour: "numeric",
    minute: "numeric",
    second: "numeric",
    hourCycle: "h23",
  };
  try {
    return new Intl.DateTimeFormat("en", { ...fields, timeZone: zone });
  } catch (error) {
    // The node's time zone database may be newer than the browser's.
    if (!(error instanceof RangeError)) throw error;
    return new Intl.DateTimeFormat("en", { ...fields, timeZone: "UTC" });
  }
}

function currentClock() {
  const zone = session().timezone || "UTC";
  if (clock?.zone !== zone) clock = { zone, format: clockFormat(zone) };
  return clock;
}

/** The name of the zone in which times are shown: the cluster's, or UTC if the browser does not know that zone. */
export function timeZone() {
  const { zone, format } = currentClock();
  return format.resolvedOptions().timeZone === "UTC" ? "UTC" : zone;
}

/**
 * The date and the time of day at an instant. `month` counts from 1, and `weekday` from 0 for Monday.
 * @param {number} ms
 */
export function zonedParts(ms) {
  const parts = Object.fromEntries(
    currentClock()
      .format.formatToParts(ms)
      .map(part => [part.type, Number(part.value)]),
  );
  const { year, month, day, hour, minute, second } = parts;
  const weekday = (new Date(Date.UTC(year, month - 1, day)).getUTCDay() + 6) % 7;
  return { year, month, day, hour, minute, second, weekday };
}

/** @param {number} ms */
export function formatTime(ms) {
  const { hour, minute } = zonedParts(ms);
  return `${twoDigits(hour)}:${twoDigits(minute)}`;
}

/**
 * The time of day, to the second.
 * @param {number} ms
 */
export const formatSeconds = ms => `${formatTime(ms)}:${twoDigits(zonedParts(ms).second)}`;

/** @param {number} ms */
export function formatDay(ms) {
  const { day, month } = zonedParts(ms);
  return `${day} ${MONTHS[month - 1]}`;
}

/** @param {number} ms */
export function formatDate(ms) {
  const { weekday, year } = zonedParts(ms);
  return `${WEEKDAYS[weekday]} ${formatDay(ms)} ${year}`;
}

/** @param {number} ms */
export const formatDateTime = ms => `${formatDate(ms)}, ${formatTime(ms)}`;

/**
 * The value for an input of type datetime-local.
 * @param {number} ms
 */
export function toLocalInput(ms) {
  const { year, month, day } = zonedParts(ms);
  return `${year}-${twoDigits(month)}-${twoDigits(day)}T${formatTime(ms)}`;
}

/**
 * The zone's offset from UTC at an instant.
 * @param {number} ms
 */
function offsetMs(ms) {
  const { year, month, day, hour, minute, second } = zonedParts(ms);
  return Date.UTC(year, month - 1, day, hour, minute, second) - Math.floor(ms / 1000) * 1000;
}

/**
 * Parses the value of an input of type date or datetime-local, or returns NaN. When the clocks change, a repeated time
 * means its first occurrence, and a skipped time moves forward by the length of the gap.
 * @param {string} text
 */
export function fromLocalInput(text) {
  if (!/^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d)?)?$/.test(text)) return NaN;
  const asUtc = Date.parse(text.includes("T") ? `${text}Z` : text);
  if (Number.isNaN(asUtc)) return NaN;
  // Date.parse reads 30 February as a day in March.
  if (!text.startsWith(addDays(text.slice(0, 10), 0))) return NaN;
  const candidates = [asUtc - offsetMs(asUtc - DAY_MS), asUtc - offsetMs(asUtc + DAY_MS)];
  return candidates.find(ms => ms + offsetMs(ms) === asUtc) ?? candidates[0];
}

/**
 * @param {string} date Such as "2026-12-29".
 * @param {number} days
 */
export function addDays(date, days) {
  return new Date(Date.parse(date) + days * DAY_MS).toISOString().slice(0, 10);
}
