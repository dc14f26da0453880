// The card with a DJ's list of tracks.

import { errorText } from "../../lib/api.js";
import { formDialog, showDialog } from "../../lib/dialog.js";
import { h, patch, setText } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { announce, toast } from "../../lib/toast.js";
import { button, card, emptyState, showError } from "../../lib/ui.js";
import { TRACK_COLUMN, trackName, trackTable } from "../parts/tracks.js";
import { fileEntry, trackEntry } from "./entries.js";
import { TAG_CHARS_MAX } from "./file-tags.js";
import { withKey } from "./keys.js";
import { ENTRIES_MAX } from "./running-order.js";
import { clockText } from "./time-left.js";

/** @typedef {import("./running-order.js").Entry} Entry */
/** @typedef {import("./running-order.js").RunningOrder} RunningOrder */
/** @typedef {import("./mixer.js").Mixer} Mixer */

/** The most rejected files that one message names. */
const REJECTED_NAMED_MAX = 3;

/**
 * @param {RunningOrder} order
 * @param {Mixer} mixer
 * @param {AbortSignal} signal
 */
async function addTracks(order, mixer, signal) {
  // A toast would lie behind the dialog.
  const result = h("p", { class: "muted", role: "status" }, "Choose as many tracks as you like.");
  /** @param {Api.TrackInfo} track */
  const add = track => {
    try {
      order.add(trackEntry(mixer, track));
      setText(result, `Added ${trackName(track)}.`);
    } catch (error) {
      setText(result, errorText(error));
    }
  };
  const tracks = trackTable({
    path: "dj/tracks",
    pageSize: 6,
    signal,
    empty: emptyState({ icon: "music", title: "The library is empty" }),
    columns: [
      TRACK_COLUMN,
      { label: "Length", numeric: true, cell: track => clockText(track.length_ms) },
      {
        label: "Actions",
        actions: true,
        cell: track => button("Add", () => add(track), { small: true, ariaLabel: `Add ${trackName(track)}` }),
      },
    ],
  });
  await tracks.refresh();
  await showDialog("Add from the library", result, tracks.element);
}

/**
 * @param {RunningOrder} order
 * @param {Mixer} mixer
 * @param {File[]} files
 * @param {AbortSignal} signal
 */
async function addFiles(order, mixer, files, signal) {
  if (order.upcoming.length + files.length > ENTRIES_MAX)
    throw new Error(`The list holds at most ${ENTRIES_MAX} tracks. Choose fewer files.`);
  /** @type {string[]} */
  const rejected = [];
  for (const file of files) {
    const entry = await fileEntry(mixer, file).catch(error => void rejected.push(`${file.name}: ${errorText(error)}`));
    signal.throwIfAborted();
    if (entry) order.add(entry);
  }
  if (rejected.length === 0) return announce(`Added ${plural(files.length, "file")}.`);
  toast(
    `${plural(rejected.length, "file")} could not be added. ${rejected.slice(0, REJECTED_NAMED_MAX).join(" ")}`,
    "bad",
  );
}

/**
 * @param {RunningOrder} order
 * @param {Entry} entry
 */
function editTags(order, entry) {
  /** @type {(name: keyof Entry["tags"], label: string, attributes?: object) => HTMLElement} */
  const tag = (name, label, attributes) =>
    field(label, input(name, { value: entry.tags[name], maxlength: TAG_CHARS_MAX, ...attributes }));
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ artist, title, album, label, isrc }) => {
    if (isrc.trim() && !/^[a-z]{2}[a-z\d]{3}\d{7}$/i.test(isrc.replace(/[\s-]/g, "")))
      throw new Error("An ISRC has 12 letters and digits, such as DE-A12-26-00123. Leave it empty if you have none.");
    entry.tags = { artist, title, album, label, isrc };
    order.changed();
  };
  return formDialog(
    { title: "Edit the details", submit: "Save", onSubmit },
    h(
      "p",
      { class: "muted" },
      "They go to listeners and into the station's royalty reports. Your file stays as it is.",
    ),
    tag("artist", "Artist"),
    tag("title", "Title", { required: true }),
    tag("album", "Album"),
    h("div", { class: "pair" }, tag("label", "Record label"), tag("isrc", "ISRC")),
  );
}

/** @param {Entry} entry */
function describe({ tags, levels, isFile, problem, hasFailed }) {
  const details = [clockText(levels.end_ms - levels.start_ms), isFile && "your file"];
  return [
    h("strong", { dir: "auto" }, tags.title || "Untitled"),
    h(
      "div",
      { class: "muted small" },
      tags.artist && [h("bdi", {}, tags.artist), " · "],
      details.filter(Boolean).join(" · "),
    ),
    problem && h("div", { class: "dj-problem small" }, hasFailed ? "Will be skipped. " : "Trying again. ", problem),
  ];
}

/**
 * @param {RunningOrder} order
 * @param {Mixer} mixer
 * @param {Entry} entry
 */
function row(order, mixer, entry) {
  /** @param {number} step */
  const move = step => {
    order.move(entry, order.upcoming.indexOf(entry) + step);
    announce(`Position ${order.upcoming.indexOf(entry) + 1} of ${order.upcoming.length}.`);
  };
  const playNow = () => {
    mixer.wake();
    order.playNow(entry);
  };
  /** @type {[string, string, () => unknown][]} */
  const actions = [
    ["Play now", "play", playNow],
    ["Move up", "up", () => move(-1)],
    ["Move down", "down", () => move(1)],
    ["Edit", "edit", () => editTags(order, entry)],
    ["Remove", "close", () => order.remove(entry)],
  ];
  const buttons = actions
    .filter(([label]) => label !== "Edit" || entry.isFile)
    .map(([title, icon, run]) => Object.assign(button("", run, { kind: "quiet", small: true, icon }), { title }));
  const text = h("div");
  const element = h("li", {}, text, h("div", { class: "row" }, buttons));
  const update = () => {
    patch(text, describe(entry));
    element.toggleAttribute("data-ready", Boolean(entry.deck));
    for (const control of buttons) control.setAttribute("aria-label", `${control.title}: ${trackName(entry.tags)}`);
  };
  return { element, update };
}

/**
 * Keeps the rows in step with the list. If the focused row goes, the focus moves to the row that takes its place.
 * @param {RunningOrder} order
 * @param {Mixer} mixer
 * @param {HTMLElement} lastResort Gets the focus when the list becomes empty.
 */
function rows(order, mixer, lastResort) {
  const list = h("ol", { class: "dj-list", "aria-label": "Coming up" });
  /** @type {WeakMap<Entry, ReturnType<typeof row>>} */
  const made = new WeakMap();
  order.addEventListener("change", () => {
    const focused = document.activeElement;
    const position = [...list.children].findIndex(item => item.contains(focused));
    const wanted = order.upcoming.map(entry => {
      const shown = made.get(entry) ?? row(order, mixer, entry);
      made.set(entry, shown);
      shown.update();
      return shown.element;
    });
    if (wanted.length === list.children.length && wanted.every((item, index) => item === list.children[index])) return;
    list.replaceChildren(...wanted);
    if (position < 0 || !(focused instanceof HTMLElement)) return;
    const successor = (wanted[position] ?? wanted.at(-1))?.querySelector(`button[title="${focused.title}"]`);
    const target = focused.isConnected ? focused : successor;
    (target instanceof HTMLElement ? target : lastResort).focus({ preventScroll: true });
  });
  return list;
}

/**
 * @param {RunningOrder} order
 * @param {Mixer} mixer
 * @param {AbortSignal} signal
 */
export function trackList(order, mixer, signal) {
  const chooser = h("input", { type: "file", multiple: true, accept: "audio/*,.opus,.flac,.m4a", hidden: true });
  const add = (/** @type {FileList | null | undefined} */ files) =>
    addFiles(order, mixer, [...(files ?? [])], signal).catch(showError);
  chooser.addEventListener("change", () => {
    add(chooser.files);
    // Otherwise the same file could not be chosen twice in a row.
    chooser.value = "";
  });
  // A browser would open a dropped file in place of this page, and so end the show.
  for (const name of /** @type {const} */ (["dragover", "drop"])) {
    /** @param {DragEvent} event */
    const onDrag = event => {
      if (!event.dataTransfer?.types.includes("Files") || document.querySelector("dialog[open]")) return;
      event.preventDefault();
      if (name === "drop") add(event.dataTransfer.files);
    };
    document.addEventListener(name, onDrag, { signal });
  }
  const fromLibrary = withKey(
    "L",
    button("Add from library", () => addTracks(order, mixer, signal), { icon: "music" }),
  );
  const fromFiles = withKey(
    "F",
    button("Add files", () => chooser.click(), { icon: "plus" }),
  );
  const empty = emptyState({
    icon: "music",
    title: "Your list is empty",
    text: "Add music, or drop files here. They play from your computer, and are not uploaded.",
  });
  const total = h("span", {});
  const element = card(
    { title: "Your list", description: total, actions: [fromLibrary, fromFiles] },
    chooser,
    rows(order, mixer, fromFiles),
    empty,
  );
  /**
   * @param {boolean} mayUseLibrary
   * @param {number} leftMs The DJ's time.
   */
  const update = (mayUseLibrary, leftMs) => {
    fromLibrary.hidden = !mayUseLibrary;
    empty.hidden = order.upcoming.length > 0;
    const musicMs = order.totalLeftMs;
    const excess = musicMs > leftMs ? `, ${clockText(musicMs - leftMs)} more than your time` : "";
    setText(total, musicMs ? `${clockText(musicMs)} of music${excess}` : "");
  };
  return { element, update };
}
