// The periods that statistics and reports cover. Days and months are those of the station's time zone.

import { addDays, fromLocalInput, toLocalInput, zonedParts } from "../../lib/format.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const MONTHS_LISTED = 36;
const monthNames = new Intl.DateTimeFormat("en", { month: "long", year: "numeric", timeZone: "UTC" });

export const PERIODS = [
  ["hour", "Last hour"],
  ["1", "Last 24 hours"],
  ["7", "Last 7 days"],
  ["30", "Last 30 days"],
  ["365", "Last 365 days"],
  ["month", "Calendar month"],
  ["custom", "Choose days…"],
];

/**
 * The current month and those before it, as values such as "2027-01" with their labels.
 * @param {number} nowMs
 */
export function months(nowMs) {
  const { year, month } = zonedParts(nowMs);
  return Array.from({ length: MONTHS_LISTED }, (_, ago) => {
    const first = new Date(Date.UTC(year, month - 1 - ago));
    return [first.toISOString().slice(0, 7), monthNames.format(first) + (ago === 0 ? " (so far)" : "")];
  });
}

/**
 * @param {{period: string, month: string, first: string, last: string}} choice
 * @param {number} nowMs
 */
export function range({ period, month, first, last }, nowMs) {
  if (period === "hour") return { fromMs: (Math.floor(nowMs / MINUTE_MS) - 59) * MINUTE_MS, untilMs: nowMs };
  if (period === "1") return { fromMs: (Math.floor(nowMs / HOUR_MS) - 23) * HOUR_MS, untilMs: nowMs };
  if (period === "month") {
    const next = addDays(`${month}-01`, 31).slice(0, 7);
    return { fromMs: fromLocalInput(`${month}-01`), untilMs: Math.min(fromLocalInput(`${next}-01`), nowMs) };
  }
  if (period !== "custom")
    return { fromMs: fromLocalInput(addDays(toLocalInput(nowMs).slice(0, 10), 1 - Number(period))), untilMs: nowMs };
  if (!(fromLocalInput(first) >= 0 && fromLocalInput(first) <= fromLocalInput(last)))
    throw new Error("Choose a first day and a last day, in that order.");
  return { fromMs: fromLocalInput(first), untilMs: fromLocalInput(addDays(last, 1)) };
}
