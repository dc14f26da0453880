// When the DJ may be on air.

import { h } from "../../lib/dom.js";
import { formatDate, formatDateTime, formatDuration, formatTime } from "../../lib/format.js";
import { badge, stat } from "../../lib/ui.js";
import { clockText, timeLeftMs } from "./time-left.js";

const SHOWN_MAX = 5;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** @param {number} durationMs */
const inMinutes = durationMs => formatDuration(Math.ceil(durationMs / MINUTE_MS) * MINUTE_MS);

/** @param {Api.DjPeriod} period */
function describe({ from_ms, until_ms }) {
  if (until_ms === null) return `From ${formatDateTime(from_ms)}`;
  if (!from_ms) return `Until ${formatDateTime(until_ms)}`;
  return `${formatDate(from_ms)}, ${formatTime(from_ms)} to ${until_ms - from_ms < DAY_MS ? formatTime(until_ms) : formatDateTime(until_ms)}`;
}

/**
 * @param {Api.DjStatus} status
 * @param {number} nowMs
 */
export function timeStat({ next_slots, may_send }, nowMs) {
  const leftMs = timeLeftMs(next_slots, nowMs);
  if (leftMs < Infinity) {
    const [left, end] = leftMs < DAY_MS ? [clockText, formatTime] : [inMinutes, formatDateTime];
    return stat("Time left", left(leftMs), `Until ${end(nowMs + leftMs)}`);
  }
  const next = next_slots.find(period => period.from_ms > nowMs);
  if (!next) return stat("Your time", may_send ? "Any time" : "None");
  const waitMs = next.from_ms - nowMs;
  return stat("You start in", (waitMs < HOUR_MS ? clockText : inMinutes)(waitMs), formatDateTime(next.from_ms));
}

/** @param {Api.DjStatus} status */
export function slotList({ next_slots, now_ms, may_send, timezone }) {
  if (!next_slots.length) {
    return h(
      "p",
      { class: "muted" },
      may_send
        ? "You have no fixed times, and can go on air whenever you like."
        : "You have no more times. Ask the station for one.",
    );
  }
  return [
    h(
      "ul",
      { class: "dj-slots" },
      next_slots
        .slice(0, SHOWN_MAX)
        .map(period => h("li", {}, describe(period), period.from_ms <= now_ms && badge("Now", "ok"))),
    ),
    h("p", { class: "muted small" }, `Times are in the station's time zone, ${timezone}.`),
  ];
}
