// Formats and parses positions in an episode's audio.

/**
 * A position such as "2:05" or "1:02:05.5".
 * @param {number} ms
 */
export function positionText(ms) {
  const tenths = Math.floor(ms / 100);
  const [hours, minutes, seconds] = [Math.floor(tenths / 36_000), Math.floor(tenths / 600) % 60, (tenths % 600) / 10];
  return `${hours ? `${hours}:${String(minutes).padStart(2, "0")}` : minutes}:${seconds < 10 ? "0" : ""}${seconds}`;
}

/**
 * Returns milliseconds, or NaN.
 * @param {string} text
 */
export function parsePosition(text) {
  if (!/^\d+(:[0-5]?\d){0,2}(\.\d+)?$/.test(text.trim())) return NaN;
  return Math.round(1000 * text.split(":").reduce((seconds, part) => seconds * 60 + Number(part), 0));
}
