// The studio's figures: the listeners, the clock, and the times to the end of the show, to the next show and to the next insert.

import { api, errorText, mountPath } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import {
  addDays,
  formatDate,
  formatNumber,
  formatSeconds,
  formatTime,
  timeZone,
  toLocalInput,
} from "../../lib/format.js";
import { clusterStatus, onStatus, statusFailure } from "../../lib/status.js";
import { stat } from "../../lib/ui.js";
import { trackName } from "../parts/tracks.js";
import { clockErrorMs, countdownText, isInsert, nextInsert, showsAround } from "./studio-rules.js";

/** @typedef {import("./mount.js").MountView} MountView */
/**
 * @template T
 * @typedef {{items: T[] | null, error?: unknown}} Loaded `items` is null until the first answer.
 */

const SHOWS_REFRESH_MS = 15_000;
/** Today, and the seven days after it. */
const SHOW_DAYS = 8;
/** A server plans one day at a time, which takes up to seconds. */
const PROGRAMME_REFRESH_MS = 5 * 60_000;
const PROGRAMME_TIMEOUT_MS = 45_000;
/** From this long before midnight, the next insert may be in tomorrow's programme. */
const INSERTS_AHEAD_MS = 2 * 3_600_000;

/** @param {number} ms */
const dateOf = ms => toLocalInput(ms).slice(0, 10);
/** @param {string} text */
const words = text => h("span", { class: "stat-words muted" }, text);

/**
 * The time by the servers' clock.
 * @param {AbortSignal} signal
 */
function serverClock(signal) {
  let errorMs = 0;
  const compare = () => {
    const status = clusterStatus();
    if (status && !statusFailure()) errorMs = clockErrorMs(status.now_ms, Date.now());
  };
  compare();
  onStatus(signal, compare);
  return () => Date.now() + errorMs;
}

/**
 * Returns a function that gives the latest items, and loads them again once they are too old or the key has changed.
 * @template T
 * @param {number} maxAgeMs
 * @param {() => Promise<T[]>} load
 * @param {() => void} onLoad
 * @returns {(key?: string) => Loaded<T>}
 */
function onDemand(maxAgeMs, load, onLoad) {
  /** @type {Loaded<T>} */
  let latest = { items: null };
  let [validUntilMs, loadedKey, isLoading] = [0, "", false];
  return (key = "") => {
    if (isLoading || (key === loadedKey && performance.now() < validUntilMs)) return latest;
    isLoading = true;
    loadedKey = key;
    load()
      .then(
        items => ({ items }),
        error => ({ items: latest.items, error }),
      )
      .then(result => {
        latest = result;
        validUntilMs = performance.now() + ("error" in result ? SHOWS_REFRESH_MS : maxAgeMs);
        isLoading = false;
        onLoad();
      });
    return latest;
  };
}

/**
 * @param {string} label
 * @param {unknown} error
 */
const pendingStat = (label, error) =>
  error ? stat(label, words("Unknown"), errorText(error)) : stat(label, words("…"));

/**
 * @param {string} mount
 * @param {Loaded<Api.BroadcastInfo>} broadcasts
 * @param {number} nowMs
 */
function showStats(mount, { items, error }, nowMs) {
  if (!items) return [pendingStat("Next show", error)];
  const { current, next } = showsAround(items, nowMs);
  /** @param {string} text */
  const link = text => h("a", { href: `#/schedule?${new URLSearchParams({ mount })}` }, h("bdi", {}, text));
  /** @param {number} ms */
  const at = ms => ` at ${dateOf(ms) === dateOf(nowMs) ? "" : `${formatDate(ms).slice(0, 3)} `}${formatTime(ms)}`;
  return [
    current &&
      stat("Show ends in", countdownText(current.end_ms - nowMs), [link(current.show_name), `,${at(current.end_ms)}`]),
    next
      ? stat("Next show in", countdownText(next.start_ms - nowMs), [link(next.show_name), at(next.start_ms)])
      : stat("Next show", words("None for 7 days"), link("Open the schedule")),
  ];
}

/**
 * @param {MountView} view
 * @param {number} nowMs
 */
async function loadInserts({ mount, page }, nowMs) {
  /** @param {string} [date] */
  const load = async date => {
    const options = { query: { date }, signal: page.signal, timeoutMs: PROGRAMME_TIMEOUT_MS };
    return (await api.get(mountPath(mount.name, "programme"), options)).entries.filter(isInsert);
  };
  const today = await load();
  const isLate = dateOf(nowMs + INSERTS_AHEAD_MS) !== dateOf(nowMs);
  return isLate ? [...today, ...(await load(addDays(dateOf(nowMs), 1)))] : today;
}

/**
 * Updates each figure in place. Replacing it whole every second would take its link from under a click.
 * @param {HTMLElement} element
 * @param {(HTMLElement | null | undefined)[]} stats
 */
function patchStats(element, stats) {
  const wanted = stats.flatMap(it => it ?? []);
  if (wanted.length !== element.children.length) return patch(element, wanted);
  wanted.forEach((it, index) => patch(element.children[index], [...it.childNodes]));
}

/**
 * @param {MountView} view
 * @param {import("./live-queue.js").LiveQueue} queue
 */
export function countdowns(view, queue) {
  const { signal } = view.page;
  const [element, now] = [h("div", { class: "stats studio-stats" }), serverClock(signal)];
  const loadBroadcasts = async () =>
    (await api.get(mountPath(view.mount.name, "broadcasts"), { query: { days: SHOW_DAYS }, signal })).broadcasts;
  const broadcasts = onDemand(SHOWS_REFRESH_MS, loadBroadcasts, draw);
  const programme = onDemand(PROGRAMME_REFRESH_MS, () => loadInserts(view, now()), draw);

  function insertStat() {
    const { playing, settings } = view.mount;
    // Inserts are missed while another source is on air.
    if (playing.kind !== "playout" || !queue.reply?.is_on_air) return null;
    const { items, error } = queue.upcoming.some(isInsert)
      ? { items: [], error: null }
      : programme(settings.playlist.join());
    const insert = nextInsert(queue.reply, now() - queue.ageMs, items ?? []);
    if (!insert)
      return items
        ? stat("Next insert", words("None today"), "Jingles, spots or news")
        : pendingStat("Next insert", error);
    const hint = [h("bdi", {}, trackName(insert)), ` at ${formatTime(insert.startMs)}`];
    return stat("Next insert in", countdownText(insert.startMs - now()), hint);
  }
  function draw() {
    if (signal.aborted) return;
    const { name, listeners, settings } = view.mount;
    patchStats(element, [
      stat("Listeners", formatNumber(listeners), "On this mount"),
      ...(settings.transcode ? [] : showStats(name, broadcasts(), now())),
      insertStat(),
      stat("Clock", formatSeconds(now()), timeZone()),
    ]);
  }
  queue.watch(draw);
  return element;
}
