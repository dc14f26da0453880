// The logic of a mount's queue and programme, without their elements.

import {
  addDays,
  formatDate,
  formatDay,
  formatTime,
  fromLocalInput,
  toLocalInput,
  zonedParts,
} from "../../lib/format.js";

/** The programme reaches this many days beyond today. */
const DAYS_AHEAD = 7;
const MINUTE_MS = 60_000;
/** A suggested pin leaves this much time for choosing the track. */
const PIN_LEAD_MS = 5 * MINUTE_MS;

/** The name and the colour of each reason for which an entry plays. @type {Record<string, [string, import("../../lib/ui.js").Tone]>} */
const KINDS = {
  rotation: ["Track", "neutral"],
  insert: ["Insert", "info"],
  added: ["Placed by hand", "info"],
  request: ["Request", "info"],
  pin: ["Pinned", "info"],
  file: ["Show", "info"],
  live: ["Live", "live"],
};

/** @param {{kind: string}} entry */
export const kindOf = ({ kind }) => KINDS[kind] ?? [kind || "Track", "neutral"];

/**
 * Every track of the library has a title, so a pin or a request without one has lost its track.
 * @template {{title: string}} Entry
 * @param {Entry} entry
 */
export const namedIfDeleted = entry => (entry.title ? entry : { ...entry, title: "Deleted track" });

/**
 * The songs that people can reorder. Other entries keep their rules and times.
 * @template {{kind: string}} Entry
 * @param {Entry[]} upcoming
 */
export const movableEntries = upcoming => upcoming.filter(({ kind }) => kind === "rotation" || kind === "added");

/**
 * The new position of a song among the movable ones, and the id of the entry that then follows it, if any. Null if
 * the song cannot move in that direction.
 * @param {{id: string, kind: string}[]} upcoming
 * @param {string} id
 * @param {number} distance Negative to play it earlier.
 */
export function planMove(upcoming, id, distance) {
  const songs = movableEntries(upcoming);
  const from = songs.findIndex(song => song.id === id);
  const position = from + distance;
  if (from < 0 || !songs[position]) return null;
  return { position, before: songs.filter(song => song.id !== id)[position]?.id ?? null };
}

/**
 * The days that have a programme, as choices of a list.
 * @param {number} nowMs
 */
export function dayChoices(nowMs) {
  const today = toLocalInput(nowMs).slice(0, 10);
  return Array.from({ length: DAYS_AHEAD + 1 }, (_, ahead) => {
    const date = addDays(today, ahead);
    return [date, `${["Today, ", "Tomorrow, "][ahead] ?? ""}${formatDate(fromLocalInput(date))}`];
  });
}

/**
 * A time in the programme of a day. It names its own day if that differs, as for a track that began before midnight.
 * @param {number} timeMs
 * @param {string} date
 */
export const timeInDay = (timeMs, date) =>
  toLocalInput(timeMs).startsWith(date) ? formatTime(timeMs) : `${formatDay(timeMs)}, ${formatTime(timeMs)}`;

/**
 * Groups a day's entries by the hour in which they start. The hour that the clocks repeat is a group of its own.
 * @template {{start_ms: number}} Entry
 * @param {Entry[]} entries By their start.
 * @param {string} date
 */
export function byHour(entries, date) {
  /** @type {{startMs: number, label: string, entries: Entry[]}[]} */
  const hours = [];
  for (const entry of entries) {
    const { minute, second } = zonedParts(entry.start_ms);
    const startMs = entry.start_ms - (entry.start_ms % 1000) - second * 1000 - minute * MINUTE_MS;
    if (hours.at(-1)?.startMs !== startMs) {
      const again = fromLocalInput(toLocalInput(startMs)) < startMs ? " (after the clocks go back)" : "";
      hours.push({ startMs, label: timeInDay(startMs, date) + again, entries: [] });
    }
    hours[hours.length - 1].entries.push(entry);
  }
  return hours;
}

/**
 * The time that the dialog for a pin starts with: `wantedMs`, unless that is too soon.
 * @param {number} wantedMs
 * @param {number} nowMs
 */
export const suggestedPinMs = (wantedMs, nowMs) =>
  Math.max(wantedMs, Math.ceil((nowMs + PIN_LEAD_MS) / MINUTE_MS) * MINUTE_MS);
