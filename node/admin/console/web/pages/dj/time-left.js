// The time that a DJ has left, and the warnings before it ends.

/** The warnings, in minutes before the end. */
const WARNING_MINUTES = [1, 5];
const MINUTE_MS = 60_000;

/**
 * A countdown such as "4:07" or "1:04:07".
 * @param {number} ms
 */
export function clockText(ms) {
  if (!Number.isFinite(ms)) return "–";
  const seconds = Math.max(0, Math.ceil(ms / 1000));
  const parts = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60].slice(seconds < 3600 ? 1 : 0);
  return parts.map((part, index) => String(part).padStart(index ? 2 : 1, "0")).join(":");
}

/**
 * Infinity if the DJ's time has not begun, or has no end.
 * @param {Api.DjPeriod[]} periods
 * @param {number} nowMs
 */
export function timeLeftMs(periods, nowMs) {
  const period = periods.find(({ from_ms, until_ms }) => from_ms <= nowMs && nowMs < (until_ms ?? Infinity));
  return (period?.until_ms ?? Infinity) - nowMs;
}

/**
 * The warning that applies, or "".
 * @param {number} leftMs
 */
export function endWarning(leftMs) {
  const minutes = WARNING_MINUTES.find(limit => leftMs <= limit * MINUTE_MS);
  return minutes ? `Your time ends in less than ${minutes === 1 ? "a minute" : `${minutes} minutes`}.` : "";
}
