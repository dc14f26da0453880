// The logic of the studio, without its elements.

import { formatDuration } from "../../lib/format.js";
import { positionText } from "../episodes/position.js";

const HOUR_MS = 3_600_000;
/** A smaller difference between two clocks may be only the age of the server's answer. */
const CLOCK_TOLERANCE_MS = 5000;

/**
 * A time that is left, such as "3:07". From an hour on, it is "1 h 5 min", which cannot be mistaken for a time of day.
 * @param {number} ms
 */
export function countdownText(ms) {
  const wholeMs = 1000 * Math.ceil(Math.max(0, ms) / 1000);
  return wholeMs < HOUR_MS ? positionText(wholeMs) : formatDuration(wholeMs - (wholeMs % 60_000));
}

/**
 * How much of the playing entry has played.
 * @param {{starts_in_ms: number, length_ms: number}} entry
 * @param {number} ageMs The time since the entry was received.
 */
export const playedMs = ({ starts_in_ms, length_ms }, ageMs) => Math.min(length_ms, Math.max(0, ageMs - starts_in_ms));

/**
 * The correction for a browser whose clock is wrong.
 * @param {number} serverMs
 * @param {number} browserMs
 */
export const clockErrorMs = (serverMs, browserMs) =>
  Math.abs(serverMs - browserMs) > CLOCK_TOLERANCE_MS ? serverMs - browserMs : 0;

/**
 * The show that has the mount now, and the next one to start. A show that another one displaces counts last.
 * @template {Pick<Api.BroadcastInfo, "show_name" | "start_ms" | "end_ms" | "state" | "loses_to">} Broadcast
 * @param {Broadcast[]} broadcasts
 * @param {number} nowMs
 * @returns {{current?: Broadcast, next?: Broadcast}}
 */
export function showsAround(broadcasts, nowMs) {
  const ahead = broadcasts.filter(it => it.state !== "cancelled" && it.end_ms > nowMs);
  /** @param {Broadcast[]} rivals */
  const winner = rivals => rivals.find(it => !rivals.some(other => it.loses_to.includes(other.show_name))) ?? rivals[0];
  /** @param {number} timeMs */
  const winnerAt = timeMs => winner(ahead.filter(it => it.start_ms <= timeMs && timeMs < it.end_ms));
  const later = ahead.filter(it => it.start_ms > nowMs).sort((a, b) => a.start_ms - b.start_ms);
  return { current: winnerAt(nowMs), next: later.find(it => winnerAt(it.start_ms) === it) ?? later[0] };
}

/** @param {{kind: string}} entry */
export const isInsert = ({ kind }) => kind === "insert" || kind === "pin";

/**
 * The next jingle, spot or pinned track. The queue is exact but short, and the day's programme may be minutes old.
 * @param {Pick<Api.QueueReply, "upcoming" | "pins">} queue
 * @param {number} queueMs When the queue was received.
 * @param {Pick<Api.ProgrammeEntry, "kind" | "start_ms" | "artist" | "title">[]} programme
 * @returns {{startMs: number, artist: string, title: string} | undefined}
 */
export function nextInsert({ upcoming, pins }, queueMs, programme) {
  const queued = upcoming.find(isInsert);
  if (queued) return { startMs: queueMs + queued.starts_in_ms, artist: queued.artist, title: queued.title };
  const queueEndMs = queueMs + (upcoming.at(-1)?.starts_in_ms ?? 0);
  return [
    ...programme
      .filter(it => it.kind === "insert" && it.start_ms > queueEndMs)
      .map(it => ({ ...it, startMs: it.start_ms })),
    ...pins.map(pin => ({ ...pin, startMs: pin.time_ms })),
  ].sort((a, b) => a.startMs - b.startMs)[0];
}

/**
 * The mount that the first page shows: the first wanted one that exists. Otherwise it is one that the user can
 * control, that has audio of its own, and that has the most listeners.
 * @template {Pick<Api.MountRow, "name" | "playing" | "listeners">} Row
 * @param {Row[]} mounts
 * @param {(string | null)[]} wanted
 * @param {(name: string) => boolean} canEdit
 * @returns {Row | undefined}
 */
export function chooseMount(mounts, wanted, canEdit) {
  /** @param {Row} row */
  const rank = row => (canEdit(row.name) ? 0 : 3) + ({ nothing: 2, transcoder: 1, fallback: 1 }[row.playing] ?? 0);
  const named = wanted.map(name => mounts.find(row => row.name === name)).find(Boolean);
  return named ?? mounts.toSorted((a, b) => rank(a) - rank(b) || b.listeners - a.listeners)[0];
}
