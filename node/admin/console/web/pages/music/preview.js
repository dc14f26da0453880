// Decodes tracks in the browser, and plays excerpts of them.

import { api, apiPath } from "../../lib/api.js";
import { formatBytes, formatDuration } from "../../lib/format.js";
import { trackName } from "../parts/tracks.js";

/** @typedef {import("./cues.js").Excerpt} Excerpt */

/** A browser decodes a file only as a whole. At these limits, it needs about 1 GB for a moment. */
export const FILE_BYTES_MAX = 150_000_000;
export const FILE_LENGTH_MAX_MS = 20 * 60_000;
/** Lower than a CD's, to save memory. */
const RATE_HZ = 32_000;
/** Lets all excerpts be scheduled before the first begins. */
const LEAD_S = 0.05;
/** Keeps a cut from clicking. */
const FADE_OUT_S = 0.01;

/**
 * Why a track cannot be decoded here, or "".
 * @param {Api.TrackInfo} track
 */
export function tooLargeText(track) {
  if (track.bytes <= FILE_BYTES_MAX && track.file_length_ms <= FILE_LENGTH_MAX_MS) return "";
  const limits = `${formatDuration(FILE_LENGTH_MAX_MS)} and ${formatBytes(FILE_BYTES_MAX)}`;
  return `${trackName(track)} is too large for a waveform or a segue in the browser: the limit is ${limits}.`;
}

/**
 * @param {Api.TrackInfo} track
 * @param {AbortSignal} signal
 */
export async function decodeTrack(track, signal) {
  if (tooLargeText(track)) throw new Error(tooLargeText(track));
  const file = await api.blob(apiPath("tracks", track.id, "audio"), { signal });
  const audio = await new OfflineAudioContext(1, 1, RATE_HZ).decodeAudioData(await file.arrayBuffer()).catch(cause => {
    throw new Error(
      `This browser cannot decode the format of ${trackName(track)}. That does not affect how it plays on air.`,
      { cause },
    );
  });
  signal.throwIfAborted();
  return audio;
}

/**
 * A copy of the audio's beginning, so that the rest can be freed.
 * @param {AudioBuffer} audio
 * @param {number} toMs
 */
export function beginningOf(audio, toMs) {
  const { numberOfChannels, sampleRate } = audio;
  const length = Math.min(audio.length, Math.ceil((toMs / 1000) * sampleRate));
  const copy = new AudioBuffer({ length, numberOfChannels, sampleRate });
  for (let channel = 0; channel < numberOfChannels; channel++)
    audio.copyFromChannel(copy.getChannelData(channel), channel);
  return copy;
}

export class Player {
  /** @type {AudioContext | undefined} */
  #context;
  #frame = 0;
  #onPosition;

  /**
   * @param {AbortSignal} signal
   * @param {(ms: number | null) => void} onPosition Receives the position in the first excerpt's file; null at the end.
   */
  constructor(signal, onPosition) {
    this.#onPosition = onPosition;
    signal.addEventListener("abort", () => this.stop());
  }

  /**
   * Stops what is playing, and plays the excerpts once they are loaded.
   * @param {() => Promise<[AudioBuffer, Excerpt][]>} load
   */
  async play(load) {
    this.stop();
    // Browsers allow sound only from a context that is created during a click.
    const context = (this.#context = new AudioContext());
    const excerpts = await load().catch(error => {
      if (context === this.#context) this.stop();
      throw error;
    });
    if (context !== this.#context) return;
    const limiter = new DynamicsCompressorNode(context, { threshold: -1, knee: 0, ratio: 20, attack: 0.001 });
    limiter.connect(context.destination);
    const startS = context.currentTime + LEAD_S;
    let playing = excerpts.length;
    for (const [buffer, { atMs, fromMs, toMs, gainDb }] of excerpts) {
      const [atS, lengthS, gain] = [startS + atMs / 1000, (toMs - fromMs) / 1000, 10 ** (gainDb / 20)];
      const [source, volume] = [new AudioBufferSourceNode(context, { buffer }), new GainNode(context, { gain })];
      volume.gain.setValueAtTime(gain, atS + lengthS - FADE_OUT_S).linearRampToValueAtTime(0, atS + lengthS);
      source.connect(volume).connect(limiter);
      source.addEventListener("ended", () => --playing === 0 && context === this.#context && this.stop());
      source.start(atS, fromMs / 1000, lengthS);
    }
    const [[, { fromMs, toMs }]] = excerpts;
    const follow = () => {
      this.#onPosition(Math.min(toMs, fromMs + 1000 * Math.max(0, context.currentTime - startS)));
      this.#frame = requestAnimationFrame(follow);
    };
    follow();
  }

  stop() {
    cancelAnimationFrame(this.#frame);
    this.#context?.close();
    this.#context = undefined;
    this.#onPosition(null);
  }
}
