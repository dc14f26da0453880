// The library's folders. A folder's subfolders are loaded when the user opens it.

import { api } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatNumber } from "../../lib/format.js";
import { icon } from "../../lib/icons.js";
import { button, showError } from "../../lib/ui.js";
import { ancestorsOf, nameOf } from "./paths.js";

/** A collection can have thousands of folders side by side. */
const FOLDERS_AT_FIRST = 200;

export class FolderTree {
  element = h("nav", { class: "music-tree", "aria-label": "Folders" });
  /** The subfolders of each open folder. @type {Map<string, Api.ListFoldersReply>} */
  #open = new Map();
  /** The folders whose subfolders are all shown. @type {Set<string>} */
  #unabridged = new Set();
  #current = "";
  #signal;
  #onChoose;

  /**
   * @param {AbortSignal | undefined} signal
   * @param {(folder: string) => Promise<void>} onChoose
   */
  constructor(signal, onChoose) {
    this.#signal = signal;
    this.#onChoose = onChoose;
  }

  /**
   * Marks a folder, and opens it and the folders above it.
   * @param {string} folder
   */
  show(folder) {
    this.#current = folder;
    return this.#load([...ancestorsOf(folder), folder].filter(path => !this.#open.has(path)));
  }

  refresh() {
    return this.#load([...this.#open.keys()]);
  }

  /** @param {string[]} folders */
  async #load(folders) {
    for (const folder of folders) {
      const reply = await api.get("track-folders", { query: { folder }, signal: this.#signal });
      // The current folder stays open, so that its first subfolder appears.
      if (reply.total > 0 || folder === "" || folder === this.#current) this.#open.set(folder, reply);
      else this.#open.delete(folder);
    }
    this.#draw();
  }

  /** @param {string} folder */
  async #toggle(folder) {
    await this.#load(this.#open.delete(folder) ? [] : [folder]);
  }

  #draw() {
    this.element.hidden = !this.#open.get("")?.total && !this.#current;
    patch(this.element, this.#choice("", "All music"), this.#list(""));
  }

  /**
   * @param {string} path
   * @param {import("../../lib/dom.js").Child[]} label
   */
  #choice(path, ...label) {
    const onclick = () => this.#onChoose(path).catch(showError);
    return h(
      "button",
      { type: "button", class: "music-folder", "aria-current": path === this.#current, "data-path": path, onclick },
      ...label,
    );
  }

  /**
   * @param {string} parent
   * @returns {HTMLElement | null}
   */
  #list(parent) {
    const reply = this.#open.get(parent);
    if (!reply?.total) return null;
    const shown = reply.folders.filter(
      ({ path }, index) =>
        index < FOLDERS_AT_FIRST || this.#unabridged.has(parent) || `${this.#current}/`.startsWith(`${path}/`),
    );
    const showAll = () => {
      this.#unabridged.add(parent);
      this.#draw();
    };
    const rest = formatNumber(reply.total - shown.length);
    return h(
      "ul",
      {},
      shown.map(folder => this.#item(folder)),
      shown.length < reply.folders.length
        ? h("li", {}, button(`Show ${rest} more`, showAll, { small: true, kind: "quiet" }))
        : shown.length < reply.total &&
            h("li", { class: "muted small" }, `${rest} more folders are not listed. Search for one, or type its path.`),
    );
  }

  /** @param {Api.FolderInfo} folder */
  #item({ path, tracks, has_subfolders: hasSubfolders }) {
    const name = nameOf(path);
    const toggle = hasSubfolders
      ? h(
          "button",
          {
            type: "button",
            class: "music-toggle",
            "aria-label": `Subfolders of ${name}`,
            "aria-expanded": String(this.#open.has(path)),
            onclick: () => this.#toggle(path).catch(showError),
          },
          icon("right"),
        )
      : h("span");
    const count = h("span", { class: "muted small" }, formatNumber(tracks));
    return h("li", {}, h("div", {}, toggle, this.#choice(path, h("span", {}, name), " ", count)), this.#list(path));
  }
}
