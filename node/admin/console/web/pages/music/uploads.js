// The queue of files for the library. It outlives the page, and waits while its user is logged out.

import { ApiError, api, errorText } from "../../lib/api.js";
import { setBackgroundWork } from "../../lib/background.js";
import { failOver } from "../../lib/connection.js";
import { h } from "../../lib/dom.js";
import { isLoggedIn, session, sessionEvents } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { sendInChunks } from "../parts/chunked-upload.js";
import { skipReason, uploadSummary } from "./upload-rules.js";

/** @typedef {import("./upload-rules.js").Found} Found */
/** @typedef {import("./upload-rules.js").Outcome} Outcome */
/** @typedef {Found & {mount: string, state: string, sentBytes: number}} Upload */
/** @typedef {{tone: "warn" | "bad", path: string, text: string}} Problem */

/** One file is sent while the node measures another. */
const PARALLEL_FILES = 2;
const LIBRARY_HREF = "#/music";

const currentUser = () => `${session().kind} ${session().name}`;

/**
 * Sends a request, and repeats it after the next login if the session has ended.
 * @template T
 * @param {() => Promise<T>} send
 * @param {AbortSignal} signal
 */
async function whenLoggedIn(send, signal) {
  for (;;) {
    while (!isLoggedIn())
      await new Promise(resolve => sessionEvents.addEventListener("change", resolve, { once: true }));
    signal.throwIfAborted();
    const login = session().csrf_token;
    try {
      return await send();
    } catch (error) {
      // After a login in another tab, the node refuses this tab's token with 403.
      if (!(error instanceof ApiError && [401, 403].includes(error.status))) throw error;
      await failOver();
      if (session().csrf_token === login) throw error;
    }
  }
}

/** The files that a user has added since the queue was last idle. */
export class Batch {
  user = currentUser();
  /** @type {Upload[]} */
  waiting = [];
  /** @type {Set<Upload>} */
  active = new Set();
  /** @type {Problem[]} */
  problems = [];
  stopped = new AbortController();
  /** @type {Map<Outcome, string[]>} */
  #paths = new Map();

  get left() {
    return this.waiting.length + this.active.size;
  }

  get summary() {
    return uploadSummary(outcome => this.paths(outcome).length, this.left);
  }

  /** @param {Outcome} outcome */
  paths(outcome) {
    return this.#paths.get(outcome) ?? [];
  }

  /**
   * @param {string} path
   * @param {Outcome} outcome
   */
  record(path, outcome) {
    const paths = this.paths(outcome);
    paths.push(path);
    this.#paths.set(outcome, paths);
  }
}

/** Fires `change` whenever its batch changes, and `idle` when the last file has ended. */
class Uploads extends EventTarget {
  /** @type {Batch | null} */
  batch = null;
  #watchers = 0;

  constructor() {
    super();
    // One person's files must not be uploaded in the name of the next person who logs in.
    sessionEvents.addEventListener("change", () => {
      if (this.batch && isLoggedIn() && this.batch.user !== currentUser()) this.dismiss();
    });
  }

  /**
   * @param {Found[]} found
   * @param {{folder: string, mount: string}} target
   */
  add(found, { folder, mount }) {
    if (!this.batch?.left || this.batch.stopped.signal.aborted) this.batch = new Batch();
    for (const item of found) {
      const [path, reason] = [folder ? `${folder}/${item.path}` : item.path, skipReason(item)];
      if (reason) this.batch.record(path, reason);
      else this.batch.waiting.push({ file: item.file, path, mount, state: "Starting…", sentBytes: 0 });
    }
    this.#advance(this.batch);
  }

  cancel() {
    for (const { path } of this.batch?.waiting.splice(0) ?? []) this.batch?.record(path, "cancelled");
    this.batch?.stopped.abort();
    this.#publish();
  }

  /** Cancels the batch, and forgets its results. */
  dismiss() {
    this.cancel();
    this.batch = null;
    this.#publish();
  }

  /**
   * Calls `draw` now and after each change. Meanwhile, the banner does not show the progress.
   * @param {AbortSignal} signal
   * @param {() => void} draw
   */
  watch(signal, draw) {
    if (signal.aborted) return;
    this.#watchers++;
    this.addEventListener("change", draw, { signal });
    signal.addEventListener("abort", () => {
      this.#watchers--;
      this.#publish();
    });
    this.#publish();
  }

  #publish() {
    const holdReason = "Music is still being uploaded. To resume later, add the same files again.";
    const progress =
      this.#watchers > 0 ? null : { text: `Uploading music. ${this.batch?.summary}`, href: LIBRARY_HREF };
    setBackgroundWork(this.batch?.left ? { holdReason, progress } : null);
    this.dispatchEvent(new Event("change"));
  }

  /** @param {Batch} batch */
  #advance(batch) {
    if (batch !== this.batch) return;
    for (const upload of batch.waiting.splice(0, PARALLEL_FILES - batch.active.size)) {
      batch.active.add(upload);
      this.#send(batch, upload).then(outcome => {
        batch.active.delete(upload);
        batch.record(upload.path, outcome);
        this.#advance(batch);
      });
    }
    this.#publish();
    if (batch.left > 0) return;
    this.dispatchEvent(new Event("idle"));
    if (this.#watchers > 0) return;
    const text = h("span", {}, batch.summary, " ", h("a", { href: LIBRARY_HREF }, "Show the details"));
    toast(text, batch.paths("failed").length > 0 ? "bad" : batch.problems.length > 0 ? "warn" : "ok");
  }

  /**
   * @param {Batch} batch
   * @param {Upload} upload
   * @returns {Promise<Outcome>}
   */
  async #send({ stopped: { signal }, problems }, upload) {
    const { mount, path } = upload;
    try {
      const reply = await sendInChunks(
        upload,
        (chunk, query) =>
          whenLoggedIn(() => api.post("tracks", chunk, { query: { ...query, mount, path }, signal }), signal),
        (state, sentBytes = upload.sentBytes) => {
          Object.assign(upload, { state, sentBytes });
          this.#publish();
        },
      );
      if (reply.warning) problems.push({ tone: "warn", path, text: errorText(reply.warning) });
      if (reply.replaced) return "replaced";
      return reply.state === "added" ? "added" : "duplicate";
    } catch (error) {
      if (signal.aborted) return "cancelled";
      problems.push({ tone: "bad", path, text: errorText(error) });
      return "failed";
    }
  }
}

export const uploads = new Uploads();
