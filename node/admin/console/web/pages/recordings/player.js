// Plays a recording from any time on. The node builds a file for each request, so the player fetches short parts.

import { api, errorText, isAbort } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { toast } from "../../lib/toast.js";

/** @typedef {{from_ms: number, until_ms: number}} Range */

const AUDIO_PART_MS = 5 * 60_000;
/** 45 MB at 6 Mbit/s. The first part also has this length, because the format is not known before it arrives. */
const VIDEO_PART_MS = 60_000;
/** The next part is fetched this long before it is needed. */
const PREFETCH_S = 30;
/** A shorter rest of a span may contain no whole frame. */
const PART_MIN_MS = 500;

export class Player {
  #audio = h("audio");
  #video = h("video", { class: "recordings-video", hidden: true, playsinline: true, "aria-label": "Recording" });
  /** @type {HTMLMediaElement} */
  #media = this.#video;
  elements = [this.#audio, this.#video];
  /** The stored audio, oldest first. @type {Range[]} */
  spans = [];
  /** @type {Range | undefined} */
  #part;
  /** @type {Promise<Blob> | undefined} */
  #next;
  #untilMs = Infinity;
  #pending = new AbortController();
  #path;
  #onChange;

  /**
   * @param {"dj/recordings/audio" | "mounts/{}/recordings/audio"} path The API route that serves the audio.
   * @param {AbortSignal} signal
   * @param {(timeMs?: number) => void} onChange Reports progress, and that playback has started or stopped.
   */
  constructor(path, signal, onChange) {
    this.#path = path;
    this.#onChange = onChange;
    signal.addEventListener("abort", () => this.stop());
    for (const media of this.elements) {
      media.addEventListener("timeupdate", () => this.#progress());
      media.addEventListener("ended", () => this.#part && this.#start(this.#partAt(this.#part.until_ms), this.#next));
    }
  }

  get isPlaying() {
    return this.#part !== undefined;
  }

  /**
   * Starts at `fromMs`, or at the next stored audio.
   * @param {number} fromMs
   * @param {number} [untilMs]
   */
  async play(fromMs, untilMs = Infinity) {
    this.stop();
    this.#untilMs = untilMs;
    const part = this.#partAt(fromMs);
    if (!part) toast("No audio is stored after this time.", "warn");
    await this.#start(part);
  }

  stop() {
    this.#pending.abort();
    this.#pending = new AbortController();
    this.#part = this.#next = undefined;
    this.#media.pause();
    URL.revokeObjectURL(this.#media.src);
    this.#onChange();
  }

  /**
   * A part never contains a gap, so a position in it maps to a time of day.
   * @param {number} timeMs
   */
  #partAt(timeMs) {
    const partMs = this.#media === this.#video ? VIDEO_PART_MS : AUDIO_PART_MS;
    return this.spans
      .map(span => {
        const fromMs = Math.max(span.from_ms, Math.round(timeMs));
        return { from_ms: fromMs, until_ms: Math.min(span.until_ms, fromMs + partMs, this.#untilMs) };
      })
      .find(part => part.until_ms - part.from_ms >= PART_MIN_MS);
  }

  /** @param {Range} part */
  #fetch(part) {
    return api.blob(this.#path, { query: part, signal: this.#pending.signal });
  }

  /**
   * @param {Range | undefined} part
   * @param {Promise<Blob>} [fetched]
   */
  async #start(part, fetched) {
    if (!part) return this.stop();
    [this.#part, this.#next] = [part, undefined];
    this.#onChange(part.from_ms);
    try {
      const blob = await (fetched ?? this.#fetch(part));
      if (this.#part !== part) return;
      URL.revokeObjectURL(this.#media.src);
      this.#video.hidden = !blob.type.startsWith("video/");
      this.#media = this.#video.hidden ? this.#audio : this.#video;
      this.#media.src = URL.createObjectURL(blob);
      await this.#media.play();
    } catch (error) {
      if (isAbort(error)) return;
      this.stop();
      const isUnsupported = error instanceof DOMException && error.name === "NotSupportedError";
      toast(
        isUnsupported
          ? "This browser cannot play the mount's format. Download the recording instead."
          : errorText(error),
        "bad",
      );
    }
  }

  #progress() {
    if (!this.#part || this.#media.paused) return;
    const { currentTime, duration, seekable } = this.#media;
    // An Ogg file may keep the timestamps of the live stream.
    this.#onChange(this.#part.from_ms + 1000 * (currentTime - (seekable.length > 0 ? seekable.start(0) : 0)));
    const next = this.#partAt(this.#part.until_ms);
    if (this.#next || !next || duration - currentTime > PREFETCH_S) return;
    this.#next = this.#fetch(next);
    // #start reports a failure, if the part is still needed by then.
    this.#next.catch(() => undefined);
  }
}
