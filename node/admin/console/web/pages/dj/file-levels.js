// Measures the loudness and the cue points of a DJ's own file, by the rules that the library uses for its tracks.

import { OVERLAP_MAX_MS, playedGainDb } from "../music/cues.js";

const BLOCK_MS = 100;
/** The window and the gates of ITU-R BS.1770. */
const WINDOW_BLOCKS = 4;
const ABSOLUTE_GATE_LUFS = -70;
const RELATIVE_GATE_DB = 10;
/** Distances below the file's loudness. */
const SILENCE_BELOW_DB = 42;
const SEGUE_BELOW_DB = 8;
/** An ending that stays above a lower level for this many blocks is still music: a slow fade, or a quiet passage. */
const LONG_ENDINGS = [
  [14, 40],
  [25, 150],
];

/** @typedef {{b: number[], a: number[]}} Biquad */

/**
 * The two filters of the K-weighting: a shelf of 4 dB for the treble, and a high pass.
 * @param {number} rateHz
 * @returns {Biquad[]}
 */
function weighting(rateHz) {
  /** @type {(hz: number, q: number, high: number, band: number, low: number) => Biquad} */
  const biquad = (hz, q, high, band, low) => {
    const k = Math.tan((Math.PI * hz) / rateHz);
    const terms = (/** @type {number[]} */ [h, m, l]) =>
      [h + (m * k) / q + l * k * k, 2 * (l * k * k - h), h - (m * k) / q + l * k * k].map(
        term => term / (1 + k / q + k * k),
      );
    return { b: terms([high, band, low]), a: terms([1, 1, 1]) };
  };
  return [biquad(1682, Math.SQRT1_2, 1.585, 1.259, 1), biquad(38.1, 0.5, 1, 0, 0)];
}

/**
 * @param {Float32Array} samples
 * @param {Biquad} biquad
 */
function filtered(samples, { b: [b0, b1, b2], a: [, a1, a2] }) {
  const output = new Float32Array(samples.length);
  for (let index = 0, first = 0, second = 0; index < samples.length; index++) {
    const value = b0 * samples[index] + first;
    first = b1 * samples[index] - a1 * value + second;
    second = b2 * samples[index] - a2 * value;
    output[index] = value;
  }
  return output;
}

/**
 * The weighted power and the peak of each block.
 * @param {Float32Array[]} channels
 * @param {number} rateHz
 */
function blocksOf(channels, rateHz) {
  const size = (rateHz * BLOCK_MS) / 1000;
  const blocks = Array.from({ length: Math.ceil(channels[0].length / size) }, () => ({ power: 0, peak: 0 }));
  for (const samples of channels) {
    const weighted = weighting(rateHz).reduce(filtered, samples);
    for (let index = 0; index < samples.length; index++) {
      const block = blocks[Math.floor(index / size)];
      block.power += (weighted[index] * weighted[index]) / size;
      block.peak = Math.max(block.peak, Math.abs(samples[index]));
    }
  }
  return blocks;
}

/** @param {number[]} values */
const mean = values => values.reduce((sum, value) => sum + value, 0) / values.length;
/** @param {number} power */
const lufs = power => 10 * Math.log10(power) - 0.691;

/**
 * Returns undefined for silence.
 * @param {Float32Array[]} channels Left and right.
 * @param {number} rateHz
 * @returns {import("./entries.js").Levels | undefined}
 */
export function measure(channels, rateHz) {
  const blocks = blocksOf(channels, rateHz);
  const windows = blocks.map((_, index) =>
    mean(blocks.slice(Math.max(0, index + 1 - WINDOW_BLOCKS), index + 1).map(block => block.power)),
  );
  const audible = windows.filter(power => lufs(power) > ABSOLUTE_GATE_LUFS);
  if (audible.length === 0) return undefined;
  const gate = lufs(mean(audible)) - RELATIVE_GATE_DB;
  const loudness = lufs(mean(audible.filter(power => lufs(power) > gate)));
  const hasSound = blocks.map(block => 20 * Math.log10(block.peak) > loudness - SILENCE_BELOW_DB);
  const lastAbove = (/** @type {number} */ db) => windows.findLastIndex(power => lufs(power) >= loudness - db);
  const last = LONG_ENDINGS.reduce(
    (found, [db, count]) => (lastAbove(db) > found + count ? lastAbove(db) : found),
    lastAbove(SEGUE_BELOW_DB),
  );
  const endMs = Math.min((hasSound.lastIndexOf(true) + 1) * BLOCK_MS, (channels[0].length * 1000) / rateHz);
  return {
    start_ms: hasSound.indexOf(true) * BLOCK_MS,
    segue_ms: Math.max(endMs - OVERLAP_MAX_MS, Math.min(endMs, (last + 1) * BLOCK_MS)),
    end_ms: endMs,
    gain_db: playedGainDb({ loudness_lufs: loudness, gain_db: 0 }),
  };
}
