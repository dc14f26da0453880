// The cluster's status, polled once for the banner and all pages.

import { api } from "./api.js";
import { repeat } from "./page.js";

/**
 * @typedef {object} NodeInfo
 * @property {string} id
 * @property {string} name
 * @property {string} role
 * @property {string} state "ok", "drained" or "silent" (unreachable).
 * @property {number} listeners
 * @property {number} sent_bytes_per_s
 * @property {number} bwlimit_mbit_per_s 0 if there is no limit.
 * @property {number} max_clients 0 if there is no limit.
 * @property {string} version
 * @property {number} uptime_s
 * @property {number | null} heard_ms
 */
/**
 * @typedef {object} Status
 * @property {string} domain
 * @property {string} health
 * @property {boolean} quorum
 * @property {number} can_lose
 * @property {number} voters
 * @property {string} answered_by
 * @property {string[]} problems
 * @property {string} without_majority
 * @property {string[]} rejected_sources
 * @property {NodeInfo[]} nodes
 * @property {number} listeners
 * @property {number} mounts
 * @property {number} mounts_playing
 * @property {number} mounts_impaired
 * @property {number} now_ms
 */

const POLL_INTERVAL_MS = 3000;
const events = new EventTarget();
/** @type {Status | undefined} */
let latest;
/** @type {unknown} */
let failure;
let firstPoll = Promise.resolve();

/** The latest status, if one has arrived. */
export const clusterStatus = () => latest;
/** The error of the latest poll, if it failed. */
export const statusFailure = () => failure;

/** @param {AbortSignal} signal */
async function refreshStatus(signal) {
  try {
    latest = await api.get("status", { signal });
    failure = undefined;
  } catch (error) {
    if (signal.aborted) return;
    failure = error;
  }
  events.dispatchEvent(new Event("change"));
}

/**
 * Waits for the first status, and requests it again if the first poll failed.
 * @param {AbortSignal} signal
 */
export async function awaitStatus(signal) {
  await firstPoll;
  if (!latest) await refreshStatus(signal);
}

/** @param {AbortSignal} signal */
export function watchStatus(signal) {
  latest = failure = undefined;
  firstPoll = refreshStatus(signal);
  repeat(POLL_INTERVAL_MS, signal, () => refreshStatus(signal));
}

/**
 * Calls the listener after each poll, until the signal aborts.
 * @param {AbortSignal} signal
 * @param {() => void} listener
 */
export function onStatus(signal, listener) {
  events.addEventListener("change", listener, { signal });
}
