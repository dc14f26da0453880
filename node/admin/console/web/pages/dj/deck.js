// Plays one file through the mixer. A media element decodes as it plays, so a mix of two hours needs little memory.

import { gainOf } from "./mixer.js";

/** A local file or a finished download opens at once. */
const OPEN_TIMEOUT_MS = 20_000;

/** The browser cannot read or decode a file, so another attempt would fail too. */
export class Unplayable extends Error {}

/** @param {HTMLAudioElement} audio */
function close(audio) {
  URL.revokeObjectURL(audio.src);
  audio.removeAttribute("src");
  audio.load();
}

/**
 * @param {HTMLAudioElement} audio
 * @param {Blob} file
 */
async function open(audio, file) {
  const settled = new AbortController();
  let timer = 0;
  audio.src = URL.createObjectURL(file);
  const isOpen = await new Promise(resolve => {
    audio.addEventListener("loadedmetadata", () => resolve(true), { signal: settled.signal });
    audio.addEventListener("error", () => resolve(false), { signal: settled.signal });
    timer = window.setTimeout(resolve, OPEN_TIMEOUT_MS, false);
  });
  settled.abort();
  clearTimeout(timer);
  if (isOpen) return;
  close(audio);
  throw new Unplayable("this browser cannot play the file; use MP3, AAC, Ogg, FLAC or WAV");
}

/**
 * The length of a file in milliseconds. It is Infinity if the file does not state it.
 * @param {Blob} file
 */
export async function fileLengthMs(file) {
  const audio = new Audio();
  await open(audio, file);
  const lengthMs = audio.duration * 1000;
  close(audio);
  return lengthMs;
}

export class Deck {
  /** Why the file stopped before its end, or "". */
  problem = "";
  #output;
  #audio;
  #closed = new AbortController();
  #gain;
  /** The audio clock's time at which a fade ends. */
  #fadedAtS = Infinity;

  /**
   * @param {import("./mixer.js").Mixer} mixer
   * @param {Blob} file
   * @param {import("./entries.js").Levels} levels
   */
  static async load(mixer, file, { start_ms, gain_db }) {
    const output = mixer.outputs.take();
    await open(output.audio, file).catch(error => {
      output.isTaken = false;
      throw error;
    });
    output.audio.currentTime = start_ms / 1000;
    return new Deck(mixer, output, gain_db);
  }

  /**
   * @param {import("./mixer.js").Mixer} mixer
   * @param {import("./outputs.js").Output} output
   * @param {number} gainDb
   */
  constructor({ context, music }, output, gainDb) {
    this.#output = output;
    this.#audio = output.audio;
    this.#gain = new GainNode(context, { gain: gainOf(gainDb) });
    output.source.connect(this.#gain).connect(music);
    const onError = () => (this.problem = "the file is damaged, or was moved");
    output.audio.addEventListener("error", onError, { signal: this.#closed.signal });
  }

  get positionMs() {
    return this.#audio.currentTime * 1000;
  }

  get hasEnded() {
    return this.#audio.ended || Boolean(this.problem) || this.#gain.context.currentTime >= this.#fadedAtS;
  }

  /** True also if the browser refused to play, or the DJ pressed a media key. */
  get isPaused() {
    return this.#audio.paused && !this.hasEnded;
  }

  play() {
    // `isPaused` reports a refusal, and `problem` a failure.
    this.#audio.play().catch(() => {});
  }

  pause() {
    this.#audio.pause();
  }

  /** @param {number} durationMs */
  fadeOut(durationMs) {
    const [{ gain }, nowS] = [this.#gain, this.#gain.context.currentTime];
    if (this.#fadedAtS < Infinity) return;
    this.#fadedAtS = nowS + durationMs / 1000;
    gain.setValueAtTime(gain.value, nowS).linearRampToValueAtTime(0, this.#fadedAtS);
  }

  close() {
    // Another deck may have the element by now.
    if (this.#closed.signal.aborted) return;
    this.#closed.abort();
    this.#output.source.disconnect();
    this.#gain.disconnect();
    close(this.#audio);
    this.#output.isTaken = false;
  }
}
