// The fields that choose what a playlist contains: tracks and folders, a selection of them, or the steps of a clock.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, select, showFields } from "../../lib/form.js";
import { table } from "../../lib/table.js";
import { button, fold } from "../../lib/ui.js";
import { contentText, isClock, isInsert } from "../parts/playlist-summary.js";
import { isUsable, pickTracks, trackLabel, trackName } from "../parts/tracks.js";
import { stepsField } from "./clock-steps.js";
import { pickFolder } from "./folder-field.js";

const DELETED = { artist: "", title: "Deleted track", cover: "" };
const SELECTION = ["genres", "artists", "years", "newer_than_s", "older_than_s"];

/**
 * The details of a playlist's chosen tracks. They precede the tracks of its folders, which may be the whole library.
 * @param {Api.PlaylistInfo | undefined} playlist
 * @param {AbortSignal} signal
 */
async function loadChosen(playlist, signal) {
  /** @type {Map<string, Api.TrackInfo>} */
  const known = new Map();
  /** @type {string | null} */
  let cursor = "";
  while (playlist && cursor !== null && known.size < playlist.tracks.length) {
    /** @type {Api.TrackPage} */
    const page = await api.get("tracks", { query: { playlist: playlist.name, limit: 1000, cursor }, signal });
    for (const track of page.items) known.set(track.id, track);
    cursor = page.next_cursor;
  }
  return known;
}

/**
 * @param {string[]} stored
 * @param {() => string} owner
 */
function foldersField(stored, owner) {
  let folders = stored;
  /** @param {string} folder */
  const name = folder => folder || "All music";
  /** @param {string[]} changed */
  const change = changed => {
    list.update((folders = changed));
    list.element.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const list = table({
    label: "Chosen folders",
    pageSize: 20,
    key: (/** @type {string} */ folder) => folder,
    columns: [
      { label: "Chosen folders", wide: true, cell: name },
      {
        label: "Actions",
        actions: true,
        cell: folder =>
          button("Remove", () => change(folders.filter(other => other !== folder)), {
            small: true,
            kind: "danger",
            ariaLabel: `Remove the folder ${name(folder)}`,
          }),
      },
    ],
  });
  list.update(folders);
  const add = async () => {
    const folder = await pickFolder(owner());
    if (folder !== undefined && !folders.includes(folder)) change([...folders, folder]);
  };
  return { element: list.element, addButton: button("Add a folder", add, { icon: "plus" }), read: () => folders };
}

/**
 * @param {Api.PlaylistInfo | undefined} playlist
 * @param {() => string} owner The mount that the playlist belongs to.
 * @param {AbortSignal} signal
 */
async function chosenFields(playlist, owner, signal) {
  const known = await loadChosen(playlist, signal);
  const ids = [...(playlist?.tracks ?? [])];
  /** @param {number} index */
  const trackAt = index => known.get(ids[index]) ?? DELETED;
  /** @type {(index: number, count: number, ...added: string[]) => void} */
  const splice = (index, count, ...added) => {
    ids.splice(index, count, ...added);
    chosen.update([...ids.keys()]);
    // The form then counts as unsaved.
    chosen.element.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const chosen = table({
    label: "Chosen tracks",
    pageSize: 20,
    key: (/** @type {number} */ index) => index,
    columns: [
      { label: "Chosen tracks", wide: true, cell: index => trackLabel(trackAt(index)) },
      {
        label: "Actions",
        actions: true,
        cell: index =>
          h(
            "div",
            { class: "row" },
            index > 0 &&
              button("Move up", () => splice(index - 1, 2, ids[index], ids[index - 1]), {
                small: true,
                ariaLabel: `Move up ${trackName(trackAt(index))}`,
              }),
            button("Remove", () => splice(index, 1), {
              small: true,
              kind: "danger",
              ariaLabel: `Remove ${trackName(trackAt(index))}`,
            }),
          ),
      },
    ],
  });
  chosen.update([...ids.keys()]);
  const pick = () =>
    pickTracks("Add tracks", owner(), signal, track => {
      known.set(track.id, track);
      splice(ids.length, 0, track.id);
    });
  const isWhole = !playlist || (ids.length === 0 && playlist.folders.includes(""));
  const folders = foldersField(isWhole ? [] : playlist.folders, owner);
  return {
    isWhole,
    element: h(
      "fieldset",
      { class: "form" },
      folders.element,
      chosen.element,
      h("div", { class: "row" }, folders.addButton, button("Add tracks", pick, { icon: "plus" })),
      h("p", { class: "hint" }, "Tracks that you add to a folder later play too."),
    ),
    read: () => ({ tracks: [...ids], folders: folders.read() }),
  };
}

/**
 * The selection's values are in `fields`, unless it is hidden. `readSettings` has the values that then apply.
 * @param {Api.PlaylistInfo | undefined} playlist
 * @param {HTMLSelectElement} ownerControl The choice of the mount that the playlist belongs to.
 * @param {import("../parts/settings-form.js").SettingsForm} fields
 * @param {AbortSignal} signal
 */
export async function contentFields(playlist, ownerControl, fields, signal) {
  const owner = () => ownerControl.value;
  const [chosen, playlists] = await Promise.all([
    chosenFields(playlist, owner, signal),
    api.all("playlists", { signal }),
  ]);
  // A clock may list a break, but no other clock.
  const others = playlists.filter(other => other.name !== playlist?.name && (!isClock(other) || isInsert(other)));
  const steps = stepsField(playlist?.settings?.clock ?? [], () => others.filter(other => isUsable(other, owner())));
  ownerControl.addEventListener("change", steps.offer);
  const wasClock = Boolean(playlist && isClock(playlist));
  const scope = select(
    "scope",
    [
      ["all", "The whole library"],
      ["some", "Folders or chosen tracks"],
      ["clock", "Other playlists in turn (a clock)"],
    ],
    wasClock ? "clock" : chosen.isWhole ? "all" : "some",
  );
  const hint =
    "A track of the library or the folders must meet every rule that you fill in. Chosen tracks always play.";
  const selection = h(
    "fieldset",
    {},
    fold(
      { title: "Select by genre, artist, year or age", open: !wasClock && Boolean(playlist && contentText(playlist)) },
      h("p", { class: "hint" }, hint),
      h("div", { class: "fields" }, fields.elements(...SELECTION)),
    ),
  );
  const show = () => {
    showFields(chosen.element, scope.value === "some");
    showFields(selection, scope.value !== "clock");
    showFields(steps.element, scope.value === "clock");
  };
  scope.addEventListener("change", show);
  show();
  return {
    elements: [field("Play", scope), chosen.element, steps.element, selection],
    read: () => (scope.value === "some" ? chosen.read() : { tracks: [], folders: scope.value === "all" ? [""] : [] }),
    readSettings: () => ({
      ...Object.fromEntries(SELECTION.map(name => [name, null])),
      clock: scope.value === "clock" ? steps.read() : [],
    }),
  };
}
