// Shows and finds the tracks of the music library.

import { api, errorText } from "../../lib/api.js";
import { showDialog } from "../../lib/dialog.js";
import { h, patch, setText } from "../../lib/dom.js";
import { formatBytes, formatDuration, formatNumber, plural } from "../../lib/format.js";
import { icon } from "../../lib/icons.js";
import { table } from "../../lib/table.js";
import { announce } from "../../lib/toast.js";
import { button, emptyState, linkButton, showError } from "../../lib/ui.js";

/** @typedef {import("../../lib/table.js").Column<Api.TrackInfo>} Column */

const SEARCH_DELAY_MS = 200;
const COVER_RETRY_MS = 60_000;

/** @param {{artist: string, title: string}} track */
export const trackName = ({ artist, title }) => [artist, title].filter(Boolean).join(" - ") || "Untitled";

/**
 * Whether a mount, or a shared playlist if `mount` is empty, may play a track or a playlist.
 * @param {{mount: string}} item
 * @param {string} mount
 */
export const isUsable = (item, mount) => !item.mount || item.mount === mount;

/** The covers that failed to load. A table would otherwise request them again at each refresh. @type {Set<string>} */
const brokenCovers = new Set();

/** @param {{cover: string}} track */
export function trackCover({ cover }) {
  const standIn = () => h("span", { class: "cover" }, icon("music"));
  if (!cover || brokenCovers.has(cover)) return standIn();
  const picture = h("img", { class: "cover", src: cover, alt: "", loading: "lazy" });
  picture.addEventListener("error", () => {
    brokenCovers.add(cover);
    setTimeout(() => brokenCovers.delete(cover), COVER_RETRY_MS);
    picture.replaceWith(standIn());
  });
  return picture;
}

/**
 * A track's cover, title and artist.
 * @param {{artist: string, title: string, cover: string}} track
 * @param {string} [album]
 */
export function trackLabel({ artist, title, cover }, album) {
  return h(
    "div",
    { class: "track" },
    trackCover({ cover }),
    h(
      "div",
      {},
      h("strong", {}, title || "Untitled"),
      h("div", { class: "muted small" }, [artist, album].filter(Boolean).join(" · ")),
    ),
  );
}

/** @type {Column} */
export const TRACK_COLUMN = { label: "Track", wide: true, cell: track => trackLabel(track, track.album) };

/** @typedef {{q: string, folder: string, sort: string}} View Which tracks a table lists, and in which order. */
/**
 * @typedef {object} TrackTableOptions
 * @property {Column[]} columns
 * @property {number} pageSize
 * @property {import("../../lib/dom.js").Child} empty
 * @property {AbortSignal} signal
 * @property {"tracks" | "dj/tracks"} [path] The route that lists the tracks.
 * @property {View} [view] The first view.
 * @property {(view: View, page: Api.TrackPage) => void} [onLoad] Called before the rows are drawn.
 * @property {HTMLElement} [beside] Shown beside the search field.
 * @property {HTMLElement} [above] Shown between the search field and the rows.
 */

/**
 * Explains why a search or a folder lists nothing. Returns null for the whole library.
 * @param {View} view
 */
function noTracks({ q, folder }) {
  const text = folder ? "Try a shorter search, or search all music." : "Try a shorter search.";
  if (q) return emptyState({ icon: "search", title: "Nothing matches", text });
  return folder ? emptyState({ icon: "music", title: "This folder has no tracks" }) : null;
}

/**
 * A table of tracks. The node searches and splits it into pages, because a library can be too large to load.
 * @param {TrackTableOptions} options
 */
export function trackTable({ columns, pageSize, empty, signal, onLoad, beside, above, ...options }) {
  let view = options.view ?? { q: "", folder: "", sort: "path" };
  /** The cursor of each page up to the one that is shown. @type {(string | null)[]} */
  let cursors = [null];
  /** @type {string | null} */
  let nextCursor = null;
  let [requests, timer] = [0, 0];
  const search = h("input", {
    type: "search",
    placeholder: "Search",
    value: view.q,
    class: "table-search",
    "aria-label": "Search tracks",
  });
  const [nothing, range] = [h("div"), h("span", { class: "muted small" })];
  const list = table({
    label: "Tracks",
    pageSize,
    empty: nothing,
    key: (/** @type {Api.TrackInfo} */ track) => track.id,
    columns,
    onOrder: sort => show({ sort }).catch(showError),
  });
  /** @param {(string | null)[]} path */
  const turn = async path => {
    cursors = path;
    await refresh();
    announce(range.textContent ?? "");
  };
  /** @param {Partial<View>} changes */
  const show = changes => {
    view = { ...view, ...changes };
    return turn([null]);
  };
  const previous = button("Previous", () => cursors.length > 1 && turn(cursors.slice(0, -1)), {
    small: true,
    icon: "left",
  });
  const next = button("Next", () => nextCursor && turn([...cursors, nextCursor]), { small: true, icon: "right" });
  const pager = h("div", { class: "pager" }, range, previous, next);

  /** @returns {Promise<void>} */
  async function refresh() {
    const request = ++requests;
    const page = await api.get(options.path ?? "tracks", {
      query: { ...view, limit: pageSize, cursor: cursors.at(-1) },
      signal,
    });
    if (request !== requests) return;
    if (page.items.length === 0 && cursors.length > 1) return turn(cursors.slice(0, -1));
    nextCursor = page.next_cursor;
    patch(nothing, noTracks(view) ?? empty);
    onLoad?.(view, page);
    list.update(page.items, view.sort);
    const start = (cursors.length - 1) * pageSize;
    previous.hidden = next.hidden = page.total <= pageSize;
    const part = next.hidden ? "" : `${formatNumber(start + 1)} to ${formatNumber(start + page.items.length)} of `;
    setText(
      range,
      `${part}${plural(page.total, "track")} · ${formatDuration(page.total_length_ms)} · ${formatBytes(page.total_bytes)}`,
    );
    previous.setAttribute("aria-disabled", String(start === 0));
    next.setAttribute("aria-disabled", String(!nextCursor));
    pager.hidden = page.total === 0;
    search.hidden = pager.hidden && !search.value && document.activeElement !== search;
    if (beside) beside.hidden = pager.hidden;
  }
  search.addEventListener("input", () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => show({ q: search.value.trim() }).catch(showError), SEARCH_DELAY_MS);
  });
  return {
    element: h("div", {}, h("div", { class: "row track-search" }, search, beside), above, list.element, pager),
    refresh,
    show,
  };
}

/**
 * A table of the library for a dialog, with a button for each track that the mount may play.
 * @param {string} label The label of that button.
 * @param {string} mount Empty for a shared playlist.
 * @param {AbortSignal} signal
 * @param {(track: Api.TrackInfo) => unknown} choose
 */
export function choiceTable(label, mount, signal, choose) {
  return trackTable({
    pageSize: 6,
    signal,
    empty: emptyState({ icon: "music", title: "The library is empty", action: linkButton("Add music", "#/music") }),
    columns: [
      TRACK_COLUMN,
      {
        label: "Actions",
        actions: true,
        cell: track =>
          isUsable(track, mount)
            ? button(label, () => choose(track), { small: true, ariaLabel: `${label} ${trackName(track)}` })
            : h("span", { class: "muted small" }, `Only for ${track.mount}`),
      },
    ],
  });
}

/**
 * Opens a dialog in which the user adds any number of tracks.
 * @param {string} title
 * @param {string} mount The mount that will play them; empty for a shared playlist.
 * @param {AbortSignal} signal
 * @param {(track: Api.TrackInfo) => unknown} add
 */
export async function pickTracks(title, mount, signal, add) {
  // A toast would lie behind the dialog.
  const result = h("p", { class: "muted", role: "status" }, "Choose as many tracks as you like.");
  /** @param {Api.TrackInfo} track */
  const choose = async track => {
    try {
      await add(track);
      setText(result, `Added ${trackName(track)}.`);
    } catch (error) {
      setText(result, errorText(error));
    }
  };
  const tracks = choiceTable("Add", mount, signal, choose);
  await tracks.refresh();
  await showDialog(title, result, tracks.element);
}
