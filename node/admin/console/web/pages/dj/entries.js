// Makes the entries of a DJ's list, from the library's tracks and from files on their computer.

import { ApiError, api, apiPath, errorText } from "../../lib/api.js";
import { cuesOf, playedGainDb } from "../music/cues.js";
import { FILE_BYTES_MAX, FILE_LENGTH_MAX_MS } from "../music/preview.js";
import { Deck, Unplayable, fileLengthMs } from "./deck.js";
import { measure } from "./file-levels.js";
import { readTags } from "./file-tags.js";
import { Entry } from "./running-order.js";
import { saveFile, savedFile } from "./saved-files.js";

/** @typedef {import("../music/cues.js").Cues & {gain_db: number}} Levels */
/** @typedef {import("./mixer.js").Mixer} Mixer */

/** High enough for the frequencies that decide the loudness, and low enough to save memory. */
const MEASURING_RATE_HZ = 16_000;
/** The DJ may not use the library any more, or the track was deleted. */
const FINAL_STATUSES = [403, 404];

/** @param {unknown} error */
const failure = error => ({
  problem: errorText(error),
  isFinal: error instanceof Unplayable || (error instanceof ApiError && FINAL_STATUSES.includes(error.status)),
});

/**
 * @param {Mixer} mixer
 * @param {Api.TrackInfo} track
 */
export function trackEntry(mixer, track) {
  const { artist, title, album, label, isrc } = track;
  const levels = { ...cuesOf(track), gain_db: playedGainDb(track) };
  return libraryEntry(mixer, { trackId: track.id, tags: { artist, title, album, label, isrc }, levels });
}

/**
 * The whole file is fetched before it plays, so that a track does not stop when its server dies.
 * @param {Mixer} mixer
 * @param {Pick<Entry, "trackId" | "tags" | "levels">} track
 */
export function libraryEntry(mixer, { trackId, tags, levels }) {
  const entry = new Entry(tags, levels, signal =>
    api
      .blob(apiPath("dj", "tracks", trackId, "audio"), { signal })
      .then(async file => ({ deck: await Deck.load(mixer, file, levels), levels }))
      .catch(failure),
  );
  return Object.assign(entry, { trackId });
}

/**
 * Returns undefined if the file is too large to decode as a whole, or cannot be decoded that way.
 * @param {File} file
 * @param {number} lengthMs
 */
async function measureFile(file, lengthMs) {
  if (file.size > FILE_BYTES_MAX || lengthMs > FILE_LENGTH_MAX_MS) return undefined;
  const decode = async () => new OfflineAudioContext(1, 1, MEASURING_RATE_HZ).decodeAudioData(await file.arrayBuffer());
  // A file with a damaged part may still play. If it does not, the deck reports that.
  const audio = await decode().catch(() => undefined);
  if (!audio) return undefined;
  const channels = [0, Math.min(1, audio.numberOfChannels - 1)].map(channel => audio.getChannelData(channel));
  return measure(channels, audio.sampleRate);
}

/** @type {(lengthMs: number) => Levels} */
const wholeFile = lengthMs => ({ start_ms: 0, segue_ms: lengthMs, end_ms: lengthMs, gain_db: 0 });

/**
 * @param {Mixer} mixer
 * @param {File | undefined} file
 */
async function loadFile(mixer, file) {
  if (!file) throw new Unplayable("the browser has not kept this file; add it again");
  const lengthMs = await fileLengthMs(file);
  const levels = (await measureFile(file, lengthMs)) ?? wholeFile(lengthMs);
  return { deck: await Deck.load(mixer, file, levels), levels };
}

/**
 * Rejects if the browser cannot play the file.
 * @param {Mixer} mixer
 * @param {File} file
 */
export async function fileEntry(mixer, file) {
  const levels = wholeFile(await fileLengthMs(file));
  const entry = new Entry(await readTags(file), levels, () => loadFile(mixer, file).catch(failure));
  return Object.assign(entry, { fileId: saveFile(file) });
}

/**
 * A file that the DJ added before a reload.
 * @param {Mixer} mixer
 * @param {Pick<Entry, "fileId" | "tags" | "levels">} saved
 */
export function savedFileEntry(mixer, { fileId, tags, levels }) {
  const load = async () => loadFile(mixer, await savedFile(fileId));
  return Object.assign(new Entry(tags, levels, () => load().catch(failure)), { fileId });
}
