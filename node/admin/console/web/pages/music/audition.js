// Loads a track's audio for its waveform, and plays it from a position or into a next track.

import { api, errorText, isAbort } from "../../lib/api.js";
import { closeDialogs, showDialog } from "../../lib/dialog.js";
import { fill, h, setText } from "../../lib/dom.js";
import { formatBytes } from "../../lib/format.js";
import { canCreateMounts } from "../../lib/session.js";
import { button, notice } from "../../lib/ui.js";
import { TRACK_COLUMN, trackName, trackTable } from "../parts/tracks.js";
import { NEXT_TRACK_MS, planSegue, playedGainDb } from "./cues.js";
import { parentOf } from "./paths.js";
import { peaksOf } from "./peaks.js";
import { Player, beginningOf, decodeTrack, tooLargeText } from "./preview.js";

/** A larger file is downloaded only on request, because the connection may be metered. */
const AUTOMATIC_BYTES_MAX = 20_000_000;
const NEIGHBOURS = 100;

/**
 * The track that follows in the same folder, or else any other. A library's only track follows itself.
 * @param {Api.TrackInfo} track
 * @param {AbortSignal} signal
 */
async function neighbour(track, signal) {
  for (const folder of new Set([parentOf(track.paths[0]), ""])) {
    const { items } = await api.get("tracks", { query: { folder, limit: NEIGHBOURS }, signal });
    const index = items.findIndex(other => other.id === track.id);
    const found = [...items.slice(index + 1), ...items].find(other => other.id !== track.id && !tooLargeText(other));
    if (found) return found;
  }
  return track;
}

/**
 * Resolves to undefined if the user chooses none.
 * @param {AbortSignal} signal
 */
async function chooseTrack(signal) {
  /** @type {Api.TrackInfo | undefined} */
  let chosen;
  /** @param {Api.TrackInfo} track */
  const choice = track => {
    const choose = () => {
      chosen = track;
      closeDialogs();
    };
    return button("Choose", choose, { small: true, ariaLabel: `Choose ${trackName(track)}` });
  };
  const tracks = trackTable({
    pageSize: 6,
    signal,
    empty: null,
    columns: [TRACK_COLUMN, { label: "Actions", actions: true, cell: choice }],
  });
  await tracks.refresh();
  await showDialog("Choose the next track", tracks.element);
  return chosen;
}

export class Audition {
  /** Says why there is no waveform. */
  status = h("div", { role: "status" });
  /** @type {Promise<AudioBuffer> | undefined} */
  #audio;
  /** @type {Api.TrackInfo | undefined} */
  #next;
  /** @type {{track: Api.TrackInfo, audio: AudioBuffer} | undefined} */
  #nextDecoded;
  #nextName = h("span", { class: "muted" });
  #stop = button("Stop", () => this.#player.stop(), { icon: "stop" });
  #draft;
  #waveform;
  #signal;
  #player;

  /**
   * @param {() => Api.TrackInfo} draft The track with the cue points and the gain on screen, which may be unsaved.
   * @param {import("./waveform.js").Waveform} waveform
   * @param {AbortSignal} signal
   */
  constructor(draft, waveform, signal) {
    this.#draft = draft;
    this.#waveform = waveform;
    this.#signal = signal;
    this.#player = new Player(signal, ms => {
      waveform.setPosition(ms);
      this.#stop.setAttribute("aria-disabled", String(ms === null));
    });
    this.#player.stop();
    const choose = async () => this.#setNext((await chooseTrack(signal)) ?? this.#next);
    this.controls = h(
      "div",
      { class: "row wave-controls" },
      button("Play from the start", () => this.playFrom(draft().start_ms), { icon: "play" }),
      button("Play the segue", () => this.#playSegue(), { icon: "play" }),
      this.#stop,
      this.#nextName,
      button("Choose the next track", choose, { small: true }),
    );
  }

  /** Finds a next track, and starts to load the waveform. */
  async prepare() {
    const track = this.#draft();
    const obstacle = canCreateMounts() ? tooLargeText(track) : "Your role cannot load the audio for the waveform.";
    if (obstacle) {
      this.controls.hidden = true;
      return fill(this.status, notice("info", obstacle, " The cue points work all the same."));
    }
    this.#setNext(await neighbour(track, this.#signal));
    if (track.bytes <= AUTOMATIC_BYTES_MAX) this.#showWaveform();
    else
      fill(
        this.status,
        button(`Show the waveform (${formatBytes(track.bytes)})`, () => this.#showWaveform(), { icon: "download" }),
      );
  }

  /** @param {number} fromMs */
  async playFrom(fromMs) {
    if (this.controls.hidden) return;
    const track = this.#draft();
    const toMs = fromMs < track.end_ms ? track.end_ms : track.file_length_ms;
    await this.#player.play(async () => [[await this.#load(), { atMs: 0, fromMs, toMs, gainDb: playedGainDb(track) }]]);
  }

  /** @param {Api.TrackInfo | undefined} track */
  #setNext(track) {
    this.#next = track;
    setText(this.#nextName, track ? `Next: ${trackName(track)}` : "");
  }

  #playSegue() {
    return this.#player.play(async () => {
      const [audio, next] = [await this.#load(), this.#next ?? this.#draft()];
      if (this.#nextDecoded?.track !== next)
        this.#nextDecoded = {
          track: next,
          audio: beginningOf(await decodeTrack(next, this.#signal), next.start_ms + NEXT_TRACK_MS),
        };
      const [ending, beginning] = planSegue(this.#draft(), next);
      return [
        [audio, ending],
        [this.#nextDecoded.audio, beginning],
      ];
    });
  }

  async #showWaveform() {
    // The status shows the error.
    await Promise.allSettled([this.#load()]);
  }

  #load() {
    this.#audio ??= this.#decode().catch(error => {
      this.#audio = undefined;
      if (!isAbort(error))
        fill(
          this.status,
          notice(
            "warn",
            errorText(error),
            " ",
            button("Try again", () => this.#showWaveform(), { small: true }),
          ),
        );
      throw error;
    });
    return this.#audio;
  }

  async #decode() {
    fill(this.status, h("p", { class: "muted" }, "Loading the waveform…"));
    const audio = await decodeTrack(this.#draft(), this.#signal);
    const channels = Array.from({ length: audio.numberOfChannels }, (_, channel) => audio.getChannelData(channel));
    this.#waveform.setPeaks(peaksOf(channels, audio.sampleRate));
    fill(this.status);
    return audio;
  }
}
