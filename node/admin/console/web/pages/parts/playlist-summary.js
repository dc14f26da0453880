// Describes in words what a playlist contains, and when it plays.

import { formatDate, formatDuration, fromLocalInput, plural } from "../../lib/format.js";
import { groupSlots, groupText } from "../schedule/slots.js";

/** @typedef {Partial<Api.PlaylistSettings>} Settings */

/** A summary names this many items of a list. */
const LISTED_MAX = 6;

/** @param {string[]} items */
function listText(items) {
  const more = items.length - LISTED_MAX;
  return `${items.slice(0, LISTED_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

/**
 * When a playlist's inserts play; empty for a playlist of songs.
 * @param {Settings} settings
 */
function ruleText(settings) {
  const { jingle_every_songs: songs, jingle_at_minute: minute, insert_every_ms: everyMs } = settings;
  const minutes = typeof minute === "number" ? [String(minute)] : (settings.insert_at_minutes ?? []);
  if (songs) return `after every ${songs === 1 ? "track" : `${songs} tracks`}`;
  if (everyMs) return `every ${formatDuration(everyMs)}`;
  if (minutes.length > 0) return `at ${minutes.length > 1 ? "minutes" : "minute"} ${listText(minutes)} of each hour`;
  if (settings.insert_at_times?.length) return `at ${listText(settings.insert_at_times)}`;
  return settings.insert_in_clocks ? "where a clock lists it" : "";
}

/** @param {Api.PlaylistInfo} playlist */
export const isInsert = ({ settings }) => Boolean(ruleText(settings ?? {}));

/** @param {Api.PlaylistInfo} playlist */
export const isClock = ({ settings }) => Boolean(settings?.clock?.length);

/**
 * Such as "Inserts, every 20 min, on the second".
 * @param {Api.PlaylistInfo} playlist
 */
export function roleText(playlist) {
  const settings = /** @type {Settings} */ (playlist.settings ?? {});
  const [rule, steps] = [ruleText(settings), plural(settings.clock?.length ?? 0, "step")];
  const songs = isClock(playlist) ? `Clock of ${steps}` : settings.shuffle ? "Shuffled" : "In order";
  const parts = rule
    ? [isClock(playlist) ? `Break of ${steps}` : "Inserts", rule, settings.on_time && "on the second"]
    : [songs, settings.exclusive && "pauses the others", settings.requests && "takes requests"];
  return parts.filter(Boolean).join(", ");
}

/**
 * A clock's steps, or the rules that select the tracks. Empty if there are neither.
 * @param {Api.PlaylistInfo} playlist
 */
export function contentText({ settings }) {
  const { clock = [], genres = [], artists = [], years, newer_than_s: newerS, older_than_s: olderS } = settings ?? {};
  const parts = [
    listText(clock),
    listText(genres),
    artists.length > 0 && `by ${listText(artists)}`,
    years,
    newerS && `added within ${formatDuration(newerS * 1000)}`,
    olderS && `added at least ${formatDuration(olderS * 1000)} ago`,
  ];
  return parts.filter(Boolean).join(" · ");
}

/**
 * One line for each group of slots, and one for the dates.
 * @param {Api.PlaylistInfo} playlist
 * @param {string} today Such as "2027-01-05".
 */
export function timesLines({ settings }, today) {
  const { slots = [], first_date: first, last_date: last } = settings ?? {};
  const date = (/** @type {string} */ text) => formatDate(fromLocalInput(text));
  const lines = groupSlots(slots).map(groupText);
  if (last && last < today) lines.push(`Ended on ${date(last)}`);
  else if (first && last) lines.push(first === last ? `On ${date(first)}` : `${date(first)} to ${date(last)}`);
  else if (first) lines.push(`From ${date(first)}`);
  else if (last) lines.push(`Until ${date(last)}`);
  return lines.length > 0 ? lines : ["Always"];
}
