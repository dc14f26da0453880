// Uploads files to the library, and shows the progress.

import { ApiError, api, errorText } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { formatBytes, formatNumber, plural } from "../../lib/format.js";
import { button, notice } from "../../lib/ui.js";

/** @typedef {{file: File, path: string}} Found `path` starts with the chosen folder, if there is one. */
/** @typedef {Found & {mount: string}} Upload */

const CHUNK_BYTES = 1 << 20;
/** One file is sent while the node measures another. */
const PARALLEL_FILES = 2;
const RETRY_DELAY_MS = 3000;
/** No response, a timeout, a proxy without a node, or no majority. */
const TEMPORARY_STATUSES = [0, 408, 502, 503, 504];
const AUDIO_NAME = /\.(mp[234]|aac|m4[ab]|og[ga]|opus|flac|webm|wav|aif[fc]?|mk[av]|ts)$/i;

/**
 * Folders also hold pictures, playlists and hidden files. A file that the user chose by itself is always tried.
 * @param {Found} found
 */
const isWanted = ({ file, path }) => !path.includes("/") || (!path.includes("/.") && AUDIO_NAME.test(file.name));

/**
 * Sends the parts of a file that the node lacks. Repeating a request is safe, so it waits out a failover.
 * @param {Upload} upload
 * @param {AbortSignal} signal
 * @param {(text: string, sentBytes?: number) => void} report
 */
async function send({ file, path, mount }, signal, report) {
  if (file.size === 0) throw new Error("The file is empty.");
  // Browsers cannot hash a large file.
  const query = { mount, path, bytes: file.size, key: `${path} ${file.size} ${file.lastModified}` };
  for (let offset = 0, bytes = 0; ;) {
    // Reading first tells a file that has vanished from a network failure.
    const chunk = new Blob([await file.slice(offset, offset + bytes).arrayBuffer()]);
    try {
      const reply = await api.post("tracks", chunk, { query: { ...query, offset }, signal });
      if (reply.track) return reply;
      [offset, bytes] = [reply.offset, reply.state === "receiving" ? CHUNK_BYTES : 0];
      report(bytes ? `${formatBytes(offset)} of ${formatBytes(file.size)}` : "Measuring the loudness…", offset);
    } catch (error) {
      if (!(error instanceof ApiError && TEMPORARY_STATUSES.includes(error.status))) throw error;
      report(`Waiting to continue. ${error.status ? errorText(error) : "The server did not respond."}`);
      await new Promise(resolve => setTimeout(resolve, RETRY_DELAY_MS));
    }
  }
}

export class Uploads {
  /** @type {Upload[]} */
  #waiting = [];
  #workers = 0;
  #counts = { total: 0, added: 0, duplicate: 0, failed: 0, ignored: 0 };
  #stopped = new AbortController();
  #summary = h("p", { role: "status" });
  #cancel = button("Cancel", () => this.#stop(), { small: true });
  #active = h("div", { class: "stack" });
  #problems = h("div", { class: "notices music-problems", tabindex: 0, role: "group", "aria-label": "Upload problems" });
  element = h("div", { class: "stack", hidden: true }, h("div", { class: "row" }, this.#summary, this.#cancel), this.#active, this.#problems);
  #onIdle;

  /**
   * @param {import("../../lib/page.js").Page} page
   * @param {() => unknown} onIdle
   */
  constructor(page, onIdle) {
    this.#onIdle = onIdle;
    page.hold(() => (this.#workers > 0 ? "Music is still being uploaded. To resume later, add the same files again." : ""));
    page.signal.addEventListener("abort", () => this.#stop());
  }

  /**
   * @param {Found[]} found
   * @param {string} mount
   */
  add(found, mount) {
    if (this.#workers === 0) {
      this.#counts = { total: 0, added: 0, duplicate: 0, failed: 0, ignored: 0 };
      fill(this.#problems);
    }
    const wanted = found.filter(isWanted);
    this.#counts.total += wanted.length;
    this.#counts.ignored += found.length - wanted.length;
    this.#waiting = this.#waiting.concat(wanted.map(item => ({ ...item, mount })));
    while (this.#workers < PARALLEL_FILES && this.#waiting.length > 0) this.#work();
    this.#summarize();
  }

  #stop() {
    this.#waiting = [];
    this.#stopped.abort();
    this.#stopped = new AbortController();
  }

  async #work() {
    this.#workers++;
    for (let upload; (upload = this.#waiting.shift());) {
      await this.#upload(upload);
      this.#summarize();
    }
    this.#workers--;
    this.#summarize();
    if (this.#workers === 0) this.#onIdle();
  }

  /** @param {Upload} upload */
  async #upload(upload) {
    const { signal } = this.#stopped;
    const bar = h("progress", { max: upload.file.size, value: 0, "aria-label": upload.path });
    const state = h("span", { class: "muted small" }, "Starting…");
    const row = this.#active.appendChild(h("div", { class: "music-upload" }, upload.path, bar, state));
    /** @type {(tone: "warn" | "bad", text: string) => void} */
    const showProblem = (tone, text) => this.#problems.append(notice(tone, h("strong", {}, upload.path), h("p", {}, text)));
    try {
      const reply = await send(upload, signal, (text, sentBytes = bar.value) => {
        setText(state, text);
        bar.value = sentBytes;
      });
      this.#counts[reply.state === "added" ? "added" : "duplicate"]++;
      if (reply.warning) showProblem("warn", errorText(reply.warning));
    } catch (error) {
      if (signal.aborted) return;
      this.#counts.failed++;
      showProblem("bad", errorText(error));
    } finally {
      row.remove();
    }
  }

  #summarize() {
    const { total, added, duplicate, failed, ignored } = this.#counts;
    const left = total - added - duplicate - failed;
    const parts = [
      `Added ${plural(added, "track")}.`,
      duplicate && `Skipped ${plural(duplicate, "duplicate")}.`,
      ignored && `Skipped ${plural(ignored, "file")} without audio.`,
      failed && `${plural(failed, "file")} failed.`,
      left && (this.#workers > 0 ? `${formatNumber(left)} to go.` : `Cancelled ${plural(left, "file")}.`),
    ];
    setText(this.#summary, parts.filter(Boolean).join(" "));
    this.#cancel.hidden = this.#workers === 0;
    this.element.hidden = false;
  }
}
