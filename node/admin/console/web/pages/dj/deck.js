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
 * @param {Blob} file
 * @returns {Promise<HTMLAudioElement>}
 */
async function open(file) {
  const audio = new Audio(URL.createObjectURL(file));
  let timer = 0;
  const isOpen = await new Promise(resolve => {
    audio.addEventListener("loadedmetadata", () => resolve(true));
    audio.addEventListener("error", () => resolve(false));
    timer = window.setTimeout(resolve, OPEN_TIMEOUT_MS, false);
  });
  clearTimeout(timer);
  if (isOpen) return audio;
  close(audio);
  throw new Unplayable("this browser cannot play the file; use MP3, AAC, Ogg, FLAC or WAV");
}

/**
 * The length of a file in milliseconds. It is Infinity if the file does not state it.
 * @param {Blob} file
 */
export async function fileLengthMs(file) {
  const audio = await open(file);
  const lengthMs = audio.duration * 1000;
  close(audio);
  return lengthMs;
}

export class Deck {
  /** Why the file stopped before its end, or "". */
  problem = "";
  #audio;
  #source;
  #gain;
  /** The audio clock's time at which a fade ends. */
  #fadedAtS = Infinity;

  /**
   * @param {import("./mixer.js").Mixer} mixer
   * @param {Blob} file
   * @param {import("./entries.js").Levels} levels
   */
  static async load(mixer, file, { start_ms, gain_db }) {
    const audio = await open(file);
    audio.currentTime = start_ms / 1000;
    return new Deck(mixer, audio, gain_db);
  }

  /**
   * @param {import("./mixer.js").Mixer} mixer
   * @param {HTMLAudioElement} audio
   * @param {number} gainDb
   */
  constructor({ context, music }, audio, gainDb) {
    this.#audio = audio;
    this.#source = new MediaElementAudioSourceNode(context, { mediaElement: audio });
    this.#gain = new GainNode(context, { gain: gainOf(gainDb) });
    this.#source.connect(this.#gain).connect(music);
    audio.addEventListener("error", () => (this.problem = "the file is damaged, or was moved"));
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
    this.#source.disconnect();
    this.#gain.disconnect();
    close(this.#audio);
  }
}
