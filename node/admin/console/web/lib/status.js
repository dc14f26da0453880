// The cluster's status, polled once for the banner and all pages.

import { api } from "./api.js";
import { repeat } from "./page.js";

const POLL_INTERVAL_MS = 3000;
const events = new EventTarget();
/** @type {Api.ClusterStatus | undefined} */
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
