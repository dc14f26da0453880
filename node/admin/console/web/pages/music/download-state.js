// Describes a download in words.

import { formatDuration } from "../../lib/format.js";

/** @type {Record<string, [string, import("../../lib/ui.js").Tone]>} */
const STATES = {
  waiting: ["No file yet", "warn"],
  fresh: ["Fresh", "ok"],
  failing: ["Not updated", "warn"],
  stale: ["Too old to play", "bad"],
};

/** @param {Api.DownloadInfo} download */
export const stateOf = ({ state, error }) =>
  STATES[error && state === "fresh" ? "failing" : state] ?? [state, "neutral"];

/**
 * The age of the file, and how much longer it may play. Empty until a file has arrived.
 * @param {Api.DownloadInfo} download
 * @param {number} nowMs
 */
export function ageLines({ published_ms: publishedMs, expires_ms: expiresMs }, nowMs) {
  if (publishedMs === null) return [];
  // Whole minutes keep the text from changing with each refresh.
  const minutes = (/** @type {number} */ ms) => (ms < 60_000 ? "under 1 min" : formatDuration(ms - (ms % 60_000)));
  const rest = expiresMs !== null && expiresMs > nowMs ? [`may play for ${minutes(expiresMs - nowMs)} more`] : [];
  return [minutes(nowMs - publishedMs), ...rest];
}

/** @param {Api.DownloadInfo} download */
export function scheduleText({ settings }) {
  const parts = [
    settings?.every_s && `every ${formatDuration(settings.every_s * 1000)}`,
    settings?.at.length && `at ${settings.at.join(", ")}`,
  ];
  return `Checked ${parts.filter(Boolean).join(", and ")}`;
}
