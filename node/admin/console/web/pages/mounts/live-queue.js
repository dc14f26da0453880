// A mount's queue, kept up to date, and the edits of it.

import { api, mountPath } from "../../lib/api.js";
import { repeat } from "../../lib/page.js";
import { toast } from "../../lib/toast.js";
import { trackName } from "../parts/tracks.js";
import { movableEntries, planMove } from "./entries.js";

/** @typedef {{id: string, artist: string, title: string}} Entry */

const TICK_MS = 1000;

export class LiveQueue {
  /** Null until it has loaded, and for a mount without playlists. @type {Api.QueueReply | null} */
  reply = null;
  /** The error of the latest poll, if it failed. @type {unknown} */
  failure;
  #view;
  #receivedMs = 0;
  #requests = 0;
  #inFlight = 0;
  /** @type {(() => void)[]} */
  #listeners = [];

  /** @param {import("./mount.js").MountView} view */
  constructor(view) {
    this.#view = view;
    view.watch(() => this.#poll());
    repeat(TICK_MS, view.page.signal, async () => {
      this.#notify();
      const current = this.reply?.current;
      if (current && !this.failure && this.ageMs > current.starts_in_ms + current.length_ms) await this.#poll();
    });
  }

  get upcoming() {
    return this.reply?.upcoming ?? [];
  }

  /** The time since the reply arrived. Its times are relative, so a wrong clock in the browser does not matter. */
  get ageMs() {
    return performance.now() - this.#receivedMs;
  }

  /**
   * Calls the listener now, after each change, and once a second.
   * @param {() => void} listener
   */
  watch(listener) {
    this.#listeners.push(listener);
    listener();
  }

  /**
   * Takes the queue that a request returns, unless a later request has started.
   * @param {Promise<Api.QueueReply>} pending
   */
  async accept(pending) {
    const request = ++this.#requests;
    this.#inFlight++;
    const reply = await pending.finally(() => this.#inFlight--);
    if (request !== this.#requests) return;
    this.reply = reply;
    this.failure = undefined;
    this.#receivedMs = performance.now();
    this.#notify();
  }

  /** @param {{id: string}} track */
  add(track) {
    return this.accept(api.post(mountPath(this.#view.mount.name, "queue"), { track: track.id }));
  }

  /**
   * The request names the entry, so that two people who skip at once skip one track.
   * @param {Entry} entry
   */
  async skip(entry) {
    await this.accept(api.post(mountPath(this.#view.mount.name, "queue", "skip"), { entry: entry.id }));
    toast(`Skipped ${trackName(entry)}.`);
  }

  /** @param {Entry} entry */
  async remove(entry) {
    await this.accept(api.delete(mountPath(this.#view.mount.name, "queue", entry.id)));
    toast(`Removed ${trackName(entry)}.`);
  }

  /**
   * Resolves to the entry at its new position, or to undefined if it cannot move that far.
   * @param {Entry} entry
   * @param {number} distance
   */
  async move(entry, distance) {
    const plan = planMove(this.upcoming, entry.id, distance);
    if (!plan) return undefined;
    await this.accept(api.post(mountPath(this.#view.mount.name, "queue", entry.id, "move"), { before: plan.before }));
    return movableEntries(this.upcoming).at(plan.position);
  }

  async #poll() {
    const { mount, page } = this.#view;
    if (mount.settings.playlist.length === 0) {
      this.reply = null;
      return this.#notify();
    }
    // A poll that starts during an edit could return the queue as it was before.
    if (this.#inFlight > 0) return;
    try {
      await this.accept(api.get(mountPath(mount.name, "queue"), { signal: page.signal }));
    } catch (error) {
      this.failure = error;
      this.#notify();
    }
  }

  #notify() {
    for (const listener of this.#listeners) listener();
  }
}
