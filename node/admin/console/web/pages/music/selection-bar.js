// The checkboxes of the library's table, and the buttons that act on the selected tracks.

import { api } from "../../lib/api.js";
import { h, setText } from "../../lib/dom.js";
import { formatNumber } from "../../lib/format.js";
import { button, showError } from "../../lib/ui.js";
import { trackName } from "../parts/tracks.js";
import { addToPlaylist } from "./playlist-target.js";
import { Selection } from "./selection.js";
import { coverTracks, deleteTracks, editTracks, giveTracks, moveTracks } from "./track-actions.js";

/** @typedef {import("../parts/tracks.js").View} View */
/**
 * @typedef {object} Context
 * @property {string[]} mounts The mounts that the user may change.
 * @property {() => Promise<void>} refresh
 * @property {AbortSignal} signal
 */

export class SelectionBar {
  /** @type {Selection<Api.TrackInfo>} */
  #selection = new Selection();
  /** @type {View | undefined} */
  #view;
  #total = 0;
  #all = h("input", { type: "checkbox" });
  #allText = h("span");
  #count = h("strong", { role: "status" });
  #buttons;
  #context;

  /** @param {Context} context */
  constructor(context) {
    const { mounts } = context;
    this.#context = context;
    this.#buttons = h(
      "div",
      { class: "row" },
      this.#action("Edit", editTracks),
      this.#action("Add to playlist", tracks => addToPlaylist(tracks, mounts)),
      this.#action("Move", moveTracks),
      this.#action("Give to mount", tracks => giveTracks(tracks, mounts)),
      this.#action("Set cover", coverTracks),
      this.#action("Delete", deleteTracks, "danger"),
    );
    this.element = h(
      "div",
      { class: "row music-selection", role: "group", "aria-label": "Selection" },
      h("label", { class: "row" }, this.#all, this.#allText),
      this.#count,
      this.#buttons,
    );
    this.#all.addEventListener("change", () => this.#toggleAll().catch(showError));
  }

  /**
   * Another folder or search clears the selection, so that no action reaches tracks that the table no longer lists.
   * @param {View} view
   * @param {Api.TrackPage} page
   */
  update(view, page) {
    if (!this.#lists(view)) this.#selection.clear();
    this.#view = view;
    this.#total = page.total;
    this.#selection.setShown(page.items);
    this.#draw();
  }

  /** @param {Api.TrackInfo} track */
  checkbox(track) {
    /** @param {MouseEvent} event */
    const onclick = event => {
      this.#selection.toggle(track.id, { isRange: event.shiftKey });
      this.#draw();
    };
    const checked = this.#selection.has(track.id);
    return h("input", {
      type: "checkbox",
      checked,
      "data-track": track.id,
      "aria-label": `Select ${trackName(track)}`,
      onclick,
    });
  }

  /** @param {View | undefined} view */
  #lists(view) {
    return view?.q === this.#view?.q && view?.folder === this.#view?.folder;
  }

  /** Selects the tracks of all pages, or clears the selection if there is one. */
  async #toggleAll() {
    const view = this.#view;
    try {
      if (this.#selection.size > 0) return this.#selection.clear();
      setText(this.#count, "Selecting…");
      const tracks = await api.all("tracks", { query: view, signal: this.#context.signal });
      if (this.#lists(view)) this.#selection.add(tracks);
    } finally {
      this.#draw();
    }
  }

  /**
   * @param {string} label
   * @param {(tracks: Api.TrackInfo[]) => Promise<boolean>} run
   * @param {"danger"} [kind]
   */
  #action(label, run, kind) {
    const onClick = async () => {
      if (await run(this.#selection.tracks)) {
        this.#selection.clear();
        // The button disappears with the selection.
        this.#all.focus({ preventScroll: true });
        this.#draw();
      }
      await this.#context.refresh();
    };
    return button(label, onClick, { small: true, kind });
  }

  #draw() {
    const { size } = this.#selection;
    this.element.hidden = this.#total === 0;
    this.element.classList.toggle("has-selection", size > 0);
    this.#buttons.hidden = size === 0;
    this.#all.checked = size > 0;
    this.#all.indeterminate = size > 0 && size < this.#total;
    setText(this.#allText, size > 0 ? "Select none" : `Select all ${formatNumber(this.#total)}`);
    setText(this.#count, size > 0 ? `${formatNumber(size)} selected` : "");
    for (const box of this.element.parentElement?.querySelectorAll("input") ?? []) {
      if (box.dataset.track) box.checked = box.defaultChecked = this.#selection.has(box.dataset.track);
    }
  }
}
