// Uploads files to the library, and shows the progress.

import { api, errorText } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { formatNumber, plural } from "../../lib/format.js";
import { button, notice } from "../../lib/ui.js";
import { sendInChunks } from "../parts/chunked-upload.js";

/** @typedef {{file: File, path: string}} Found `path` starts with the chosen folder, if there is one. */
/** @typedef {Found & {mount: string}} Upload */

/** One file is sent while the node measures another. */
const PARALLEL_FILES = 2;
const AUDIO_NAME = /\.(mp[234]|aac|m4[ab]|og[ga]|opus|flac|webm|wav|aif[fc]?|mk[av]|ts)$/i;

/**
 * Folders also hold pictures, playlists and hidden files. A file that the user chose by itself is always tried.
 * @param {Found} found
 */
const isWanted = ({ file, path }) => !path.includes("/") || (!path.includes("/.") && AUDIO_NAME.test(file.name));

export class Uploads {
  /** @type {Upload[]} */
  #waiting = [];
  #workers = 0;
  #counts = { total: 0, added: 0, duplicate: 0, failed: 0, ignored: 0 };
  #stopped = new AbortController();
  #summary = h("p", { role: "status" });
  #cancel = button("Cancel", () => this.#stop(), { small: true });
  #active = h("div", { class: "stack" });
  #problems = h("div", {
    class: "notices music-problems",
    tabindex: 0,
    role: "group",
    "aria-label": "Upload problems",
  });
  element = h(
    "div",
    { class: "stack", hidden: true },
    h("div", { class: "row" }, this.#summary, this.#cancel),
    this.#active,
    this.#problems,
  );
  #onIdle;

  /**
   * @param {import("../../lib/page.js").Page} page
   * @param {() => unknown} onIdle
   */
  constructor(page, onIdle) {
    this.#onIdle = onIdle;
    page.hold(() =>
      this.#workers > 0 ? "Music is still being uploaded. To resume later, add the same files again." : "",
    );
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
    const showProblem = (tone, text) =>
      this.#problems.append(notice(tone, h("strong", {}, upload.path), h("p", {}, text)));
    try {
      const { mount, path } = upload;
      const reply = await sendInChunks(
        upload,
        (chunk, query) => api.post("tracks", chunk, { query: { ...query, mount, path }, signal }),
        (text, sentBytes = bar.value) => {
          setText(state, text);
          bar.value = sentBytes;
        },
      );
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
