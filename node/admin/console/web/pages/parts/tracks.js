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

/** @param {{artist: string, title: string}} track */
export const trackName = ({ artist, title }) => [artist, title].filter(Boolean).join(" - ") || "Untitled";

/**
 * Whether a mount, or a shared playlist if `mount` is empty, may play a track or a playlist.
 * @param {{mount: string}} item
 * @param {string} mount
 */
export const isUsable = (item, mount) => !item.mount || item.mount === mount;

/**
 * A track's cover, title and artist.
 * @param {{artist: string, title: string, cover: string}} track
 * @param {string} [album]
 */
export function trackLabel({ artist, title, cover }, album) {
  return h(
    "div",
    { class: "track" },
    cover
      ? h("img", { class: "cover", src: cover, alt: "", loading: "lazy" })
      : h("span", { class: "cover" }, icon("music")),
    h(
      "div",
      {},
      h("strong", {}, title || "Untitled"),
      h("div", { class: "muted small" }, [artist, album].filter(Boolean).join(" · ")),
    ),
  );
}

/**
 * A table of tracks. The node searches and splits it into pages, because a library can be too large to load.
 * @param {{columns: Column[], pageSize: number, empty: import("../../lib/dom.js").Child, signal: AbortSignal, searchAction?: HTMLElement}} options
 *   `searchAction` is shown while a search has results.
 */
export function trackTable({ columns, pageSize, empty, signal, searchAction }) {
  /** The cursor of each page up to the one that is shown. @type {(string | null)[]} */
  let cursors = [null];
  /** @type {string | null} */
  let nextCursor = null;
  let [requests, timer] = [0, 0];
  const search = h("input", {
    type: "search",
    placeholder: "Search",
    class: "table-search",
    "aria-label": "Search tracks",
  });
  const [nothing, range] = [h("div"), h("span", { class: "muted small" })];
  const list = table({
    label: "Tracks",
    pageSize,
    empty: nothing,
    key: (/** @type {Api.TrackInfo} */ track) => track.id,
    columns: [{ label: "Track", wide: true, cell: track => trackLabel(track, track.album) }, ...columns],
  });
  /** @param {(string | null)[]} path */
  const turn = async path => {
    cursors = path;
    await refresh();
    announce(range.textContent ?? "");
  };
  const previous = button("Previous", () => cursors.length > 1 && turn(cursors.slice(0, -1)), {
    small: true,
    icon: "left",
  });
  const next = button("Next", () => nextCursor && turn([...cursors, nextCursor]), { small: true, icon: "right" });
  const pager = h("div", { class: "pager" }, range, previous, next);

  /** @returns {Promise<void>} */
  async function refresh() {
    const [request, q] = [++requests, search.value.trim()];
    const page = await api.get("tracks", { query: { q, limit: pageSize, cursor: cursors.at(-1) }, signal });
    if (request !== requests) return;
    if (page.items.length === 0 && cursors.length > 1) return turn(cursors.slice(0, -1));
    nextCursor = page.next_cursor;
    patch(nothing, q ? emptyState({ icon: "search", title: "Nothing matches", text: "Try a shorter search." }) : empty);
    list.update(page.items);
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
    if (searchAction) searchAction.hidden = pager.hidden || !q;
  }
  search.addEventListener("input", () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => turn([null]).catch(showError), SEARCH_DELAY_MS);
  });
  return {
    element: h("div", {}, h("div", { class: "row track-search" }, search, searchAction), list.element, pager),
    refresh,
    search,
  };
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
  const tracks = trackTable({
    pageSize: 6,
    signal,
    empty: emptyState({ icon: "music", title: "The library is empty", action: linkButton("Add music", "#/music") }),
    columns: [
      {
        label: "Actions",
        actions: true,
        cell: track =>
          isUsable(track, mount)
            ? button("Add", () => choose(track), { small: true, ariaLabel: `Add ${trackName(track)}` })
            : h("span", { class: "muted small" }, `Only for ${track.mount}`),
      },
    ],
  });
  await tracks.refresh();
  await showDialog(title, result, tracks.element);
}
