// The shows in a day's recording, and their names. This module does not touch the page.

import { formatTime } from "../../lib/format.js";

/** @typedef {import("./player.js").Range} Range */
/** @typedef {Range & {name: string, dj: string, recorded_ms: number}} Show `name` is "" outside the schedule's shows. */

const HALF_MINUTE_MS = 30_000;

/** @type {(a: Range, b: Range) => number} */
const overlapMs = (a, b) => Math.max(0, Math.min(a.until_ms, b.until_ms) - Math.max(a.from_ms, b.from_ms));

/**
 * To the nearest minute, because a show often starts a moment before its time.
 * @param {Range} range
 */
export const rangeText = ({ from_ms, until_ms }) =>
  `${formatTime(from_ms + HALF_MINUTE_MS)}–${formatTime(until_ms + HALF_MINUTE_MS)}`;

/** @param {Show} show */
export const showName = ({ name, dj }) => (name && dj ? `${name}, with ${dj}` : name || dj || "Station's own source");

/**
 * The live sources with the names of their shows, and the shows that played a file, a playlist or a relay.
 * @param {Pick<Api.ListRecordingsReply, "shows" | "spans">} listing
 * @param {Api.TimelineEntry[]} entries What was on air, oldest first.
 * @returns {Show[]}
 */
export function recordedShows({ shows: sources, spans }, entries) {
  const named = entries.filter(entry => entry.show);
  const live = sources.map(source => {
    const [longest] = named.toSorted((a, b) => overlapMs(b, source) - overlapMs(a, source));
    const isWithin = longest && overlapMs(longest, source) > Math.min(HALF_MINUTE_MS, source.recorded_ms / 2);
    return { ...source, name: isWithin ? longest.show : "" };
  });
  /** @type {Show[]} */
  const automatic = [];
  for (const entry of named.filter(({ kind }) => kind === "playlist" || kind === "relay")) {
    const { from_ms, until_ms, show: name } = entry;
    const recorded_ms = spans.reduce((sum, span) => sum + overlapMs(span, entry), 0);
    const last = automatic.at(-1);
    if (last?.name === name && last.until_ms === from_ms)
      Object.assign(last, { until_ms, recorded_ms: last.recorded_ms + recorded_ms });
    else automatic.push({ from_ms, until_ms, name, dj: "", recorded_ms });
  }
  return [...live, ...automatic.filter(show => show.recorded_ms > 0)].sort((a, b) => a.from_ms - b.from_ms);
}
