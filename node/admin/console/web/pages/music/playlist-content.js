// The fields that choose a playlist's tracks.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, select, textarea } from "../../lib/form.js";
import { table } from "../../lib/table.js";
import { button } from "../../lib/ui.js";
import { pickTracks, trackLabel, trackName } from "../parts/tracks.js";

const DELETED = { artist: "", title: "Deleted track", cover: "" };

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
 * @param {Api.PlaylistInfo | undefined} playlist
 * @param {() => string} owner The mount that the playlist belongs to.
 * @param {AbortSignal} signal
 */
export async function contentFields(playlist, owner, signal) {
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
  // In this field, a slash stands for the whole library.
  const folders = textarea("folders", {
    value: playlist?.folders.map(folder => folder || "/").join("\n"),
    placeholder: "Jazz",
    spellcheck: "false",
  });
  const isWhole = !playlist || (ids.length === 0 && playlist.folders.includes(""));
  if (isWhole) folders.value = "";
  const scope = select(
    "scope",
    [
      ["all", "The whole library"],
      ["some", "Folders or chosen tracks"],
    ],
    isWhole ? "all" : "some",
  );
  const some = h(
    "div",
    { class: "form", hidden: isWhole },
    field("Folders", folders, {
      hint: "One per line, such as Jazz/Live. Tracks that you add to a folder later play too.",
    }),
    chosen.element,
    h("div", { class: "row" }, button("Add tracks", pick, { icon: "plus" })),
  );
  scope.addEventListener("change", () => {
    some.hidden = scope.value === "all";
  });
  return {
    elements: [field("Play", scope), some],
    read: () =>
      scope.value === "all"
        ? { tracks: [], folders: [""] }
        : {
            tracks: [...ids],
            folders: folders.value
              .split("\n")
              .map(line => line.trim())
              .filter(Boolean)
              .map(line => line.replace(/^\/+|\/+$/g, "")),
          },
  };
}
