// When the DJ may be on air.

import { h } from "../../lib/dom.js";
import { formatDate, formatDateTime, formatDuration, formatTime } from "../../lib/format.js";
import { badge, stat } from "../../lib/ui.js";

const SHOWN_MAX = 5;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** @param {number} durationMs */
const inMinutes = durationMs => formatDuration(Math.ceil(durationMs / MINUTE_MS) * MINUTE_MS);

/** @param {Api.DjPeriod} period */
function describe({ from_ms, until_ms }) {
  if (until_ms === null) return `From ${formatDateTime(from_ms)}`;
  if (!from_ms) return `Until ${formatDateTime(until_ms)}`;
  return `${formatDate(from_ms)}, ${formatTime(from_ms)} to ${until_ms - from_ms < DAY_MS ? formatTime(until_ms) : formatDateTime(until_ms)}`;
}

/** @param {Api.DjStatus} status */
export function nextSlotStat({ next_slots: [next], now_ms, may_send }) {
  if (next && next.from_ms > now_ms)
    return stat("Next slot in", inMinutes(next.from_ms - now_ms), formatDateTime(next.from_ms));
  if (next?.until_ms) return stat("Slot ends in", inMinutes(next.until_ms - now_ms), formatDateTime(next.until_ms));
  return stat("Next slot", may_send ? "Any time" : "None");
}

/** @param {Api.DjStatus} status */
export function slotList({ next_slots, now_ms, may_send, timezone }) {
  if (!next_slots.length) {
    return h(
      "p",
      { class: "muted" },
      may_send
        ? "You have no fixed slots, and can go on air at any time."
        : "You have no more slots. Ask the station for one.",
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
