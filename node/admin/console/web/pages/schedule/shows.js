// The parts that the pages about shows share: their type, their words, and saving them.

import { api, mountPath } from "../../lib/api.js";
import { formatDate, formatDateTime, formatTime, fromLocalInput } from "../../lib/format.js";
import { badge } from "../../lib/ui.js";
import { groupSlots, groupText } from "./slots.js";
import { explainStale } from "../parts/settings-form.js";

/** @typedef {Api.ShowInfo & {settings: Api.ShowSettings & {name: string, runs: string, from: string}}} Show A node always sends these. */
/** @typedef {Partial<Api.ShowSettings>} Settings In a form, null and an empty list mean "not set". */

const DAY_MS = 86_400_000;
export const RUNS = [
  ["weekly", "Every week"],
  ["every-second-week", "Every second week"],
  ["once", "Once"],
  ...["first", "second", "third", "fourth", "fifth", "last"].map(nth => [nth, `Monthly, on the ${nth} such weekday`]),
];

/**
 * @param {string} mount
 * @param {AbortSignal} signal
 */
export const loadShows = (mount, signal) =>
  /** @type {Promise<Show[]>} */ (api.all(mountPath(mount, "shows"), { signal }));

/**
 * @param {Show} show
 * @param {{settings: Settings, clear: string[]}} changes
 */
export const saveShow = ({ mount, id, etag }, changes) =>
  api.patch(mountPath(mount, "shows", id), changes, { etag }).catch(explainStale("this show"));

/** @param {Show} show */
export function contentText({ settings: { djs, playlist, track, relay_urls, repeat_of } }) {
  const content = [
    playlist && `playlist ${playlist}`,
    track && "a track of the library",
    relay_urls.length > 0 && `relay of ${relay_urls[0]}`,
    repeat_of && `repeat of ${repeat_of}`,
  ].find(Boolean);
  const text =
    [djs.length > 0 && `live with ${djs.join(", ")}`, content].filter(Boolean).join(", or else ") || "uploaded files";
  return text[0].toUpperCase() + text.slice(1);
}

/**
 * The times of a show, and the weeks in which they apply.
 * @param {Show} show
 */
export function timesText({ settings: { slots, runs, from, until } }) {
  if (slots.length === 0) return { times: ["No times"], weeks: "Only a podcast" };
  const date = (/** @type {string} */ text) => formatDate(fromLocalInput(text));
  const weeks = [
    RUNS.find(([value]) => value === runs)?.[1] ?? runs,
    runs !== "once" && fromLocalInput(from) > Date.now() && `from ${date(from)}`,
    until && `until ${date(until)}`,
  ];
  return { times: groupSlots(slots).map(groupText), weeks: weeks.filter(Boolean).join(", ") };
}

/** @param {Api.BroadcastInfo} broadcast */
export function periodText({ start_ms, end_ms }) {
  return `${formatDateTime(start_ms)} to ${end_ms - start_ms < DAY_MS ? formatTime(end_ms) : formatDateTime(end_ms)}`;
}

/** @param {Api.BroadcastInfo} broadcast */
export function overlapText({ loses_to }) {
  return loses_to.length > 0
    ? `${loses_to.join(" and ")} ${loses_to.length > 1 ? "take" : "takes"} some or all of this time.`
    : "";
}

/** @param {Api.BroadcastInfo} broadcast */
export function changeBadge({ state }) {
  return state !== "regular" && (state === "cancelled" ? badge("Cancelled", "bad") : badge("Moved", "info"));
}
