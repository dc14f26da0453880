// The rules for a track's cue points, and the plan of a segue. Times count from the start of the file.

/** @typedef {"start_ms" | "segue_ms" | "end_ms"} CueName */
/** @typedef {Record<CueName, number>} Cues */
/** @typedef {{atMs: number, fromMs: number, toMs: number, gainDb: number}} Excerpt `atMs` is when it begins to play. */

/** @type {[CueName, string][]} */
export const CUES = [
  ["start_ms", "Start"],
  ["segue_ms", "Segue point"],
  ["end_ms", "End"],
];
const LENGTH_MIN_MS = 250;
export const OVERLAP_MAX_MS = 15_000;
/** The node compares microseconds, so a measured time may be this much later than it appears here. */
const ROUNDING_MS = 1;
/** How long each track plays alone in the preview of a segue. */
const CONTEXT_MS = 6000;
/** The most that the preview of a segue plays of the next track. */
export const NEXT_TRACK_MS = OVERLAP_MAX_MS + CONTEXT_MS;
/** As in playout. */
const TARGET_LUFS = -16;
const LEVELLING_MAX_DB = 40;

/** @type {(value: number, range: number[]) => number} */
const clamp = (value, [min, max]) => Math.min(max, Math.max(min, value));

/**
 * A track without a segue point plays to its end.
 * @param {Api.TrackInfo} track
 * @returns {Cues}
 */
export const cuesOf = ({ start_ms, segue_ms, end_ms }) => ({ start_ms, segue_ms: segue_ms ?? end_ms, end_ms });

/**
 * The earliest and the latest time of a cue point.
 * @param {Cues} cues
 * @param {CueName} name
 * @param {number} fileMs
 */
export function cueRange({ start_ms: start, end_ms: end }, name, fileMs) {
  const earliestEnd = Math.min(end, start + LENGTH_MIN_MS + ROUNDING_MS);
  if (name === "start_ms") return [0, Math.max(0, end - LENGTH_MIN_MS - ROUNDING_MS)];
  if (name === "end_ms") return [earliestEnd, fileMs];
  return [Math.max(earliestEnd, end - OVERLAP_MAX_MS + ROUNDING_MS), end];
}

/**
 * Moves a cue point as far as it may go. The segue point stays valid, and a cold ending stays cold.
 * @param {Cues} cues
 * @param {CueName} name
 * @param {number} ms
 * @param {number} fileMs
 * @returns {Cues}
 */
export function moveCue(cues, name, ms, fileMs) {
  const moved = { ...cues, [name]: clamp(Math.round(ms), cueRange(cues, name, fileMs)) };
  const wanted = name === "end_ms" && cues.segue_ms === cues.end_ms ? moved.end_ms : moved.segue_ms;
  const needsCheck = name !== "start_ms" || wanted <= moved.start_ms + LENGTH_MIN_MS;
  return needsCheck ? { ...moved, segue_ms: clamp(wanted, cueRange(moved, "segue_ms", fileMs)) } : moved;
}

/**
 * The cue points to save. The others keep following their measurements.
 * @param {Cues} stored
 * @param {Cues} cues
 * @returns {Partial<Cues>}
 */
export function cueEdit(stored, cues) {
  // With another end, the node would also choose another segue point than the one on screen.
  const isChanged = (/** @type {CueName} */ name) =>
    cues[name] !== stored[name] || (name === "segue_ms" && cues.end_ms !== stored.end_ms);
  return Object.fromEntries(CUES.filter(([name]) => isChanged(name)).map(([name]) => [name, cues[name]]));
}

/**
 * A position such as "3:05.25", exact to the millisecond.
 * @param {number} ms
 */
export function cueText(ms) {
  const seconds = ((ms % 60_000) / 1000)
    .toFixed(3)
    .padStart(6, "0")
    .replace(/0{1,2}$/, "");
  return `${Math.floor(ms / 60_000)}:${seconds}`;
}

/**
 * The gain with which a playlist that evens out the loudness plays a track.
 * @param {{loudness_lufs: number | null, gain_db: number}} track
 */
export const playedGainDb = ({ loudness_lufs: lufs, gain_db: gainDb }) =>
  (lufs === null ? 0 : Math.min(LEVELLING_MAX_DB, TARGET_LUFS - lufs)) + gainDb;

/**
 * The end of one track, and the start of the next.
 * @param {Api.TrackInfo} track
 * @param {Api.TrackInfo} next
 * @returns {[Excerpt, Excerpt]}
 */
export function planSegue(track, next) {
  const { start_ms: start, segue_ms: segue, end_ms: end } = cuesOf(track);
  const fromMs = Math.max(start, segue - CONTEXT_MS);
  const nextToMs = Math.min(next.end_ms, next.start_ms + Math.min(NEXT_TRACK_MS, end - segue + CONTEXT_MS));
  return [
    { atMs: 0, fromMs, toMs: end, gainDb: playedGainDb(track) },
    { atMs: segue - fromMs, fromMs: next.start_ms, toMs: nextToMs, gainDb: playedGainDb(next) },
  ];
}
