// The tab "Library": add, browse, find, hear and select tracks.

import { h, setText } from "../../lib/dom.js";
import { select } from "../../lib/form.js";
import { formatDate, formatDuration } from "../../lib/format.js";
import { canCreateMounts } from "../../lib/session.js";
import { button, card, emptyState, showError } from "../../lib/ui.js";
import { isUsable, trackCover, trackName, trackTable } from "../parts/tracks.js";
import { dropCard } from "./drop.js";
import { FolderTree } from "./folder-tree.js";
import { ownerChoice } from "./owner.js";
import { cleanFolder, trackHref } from "./paths.js";
import { SelectionBar } from "./selection-bar.js";
import { enqueue, listen, moveFolder } from "./track-actions.js";

const REFRESH_MS = 10_000;
const FOLDERS_REFRESH_MS = 60_000;
const PAGE_TRACKS = 50;
/** A phone does not show the table's headings, and some orders have no column. */
const ORDERS = [
  ...["Path", "Title", "Artist", "Album", "Genre"].flatMap(label => [
    [label.toLowerCase(), `${label}, A to Z`],
    [`-${label.toLowerCase()}`, `${label}, Z to A`],
  ]),
  ["-year", "Year, newest first"],
  ["year", "Year, oldest first"],
  ["-length", "Longest first"],
  ["length", "Shortest first"],
  ["-added", "Added last"],
  ["added", "Added first"],
];

/**
 * @param {Api.TrackInfo} track
 * @param {string[]} mounts
 */
function actions(track, mounts) {
  const players = mounts.filter(mount => isUsable(track, mount));
  return h(
    "div",
    { class: "row" },
    button("", () => listen(track), { small: true, icon: "play", ariaLabel: `Listen ${trackName(track)}` }),
    players.length > 0 &&
      button("Queue", () => enqueue(track, players), { small: true, ariaLabel: `Queue ${trackName(track)}` }),
  );
}

/** @param {string} text */
const detail = text => text && h("div", { class: "muted small" }, text);

/**
 * @param {string[]} mounts
 * @param {SelectionBar | undefined} selection
 * @returns {import("../parts/tracks.js").Column[]}
 */
function columns(mounts, selection) {
  /** @param {Api.TrackInfo} track */
  const title = track =>
    h(
      "div",
      { class: "track" },
      selection?.checkbox(track),
      trackCover(track),
      h(
        "div",
        {},
        h("a", { href: trackHref(track) }, track.title || "Untitled"),
        track.paths.map(detail),
        detail(track.mount && `Only for ${track.mount}`),
      ),
    );
  /** @type {import("../parts/tracks.js").Column[]} */
  const shown = [
    { label: "Title", order: "title", wide: true, cell: title },
    { label: "Artist", order: "artist", cell: track => track.artist },
    {
      label: "Album",
      order: "album",
      cell: track => [track.album, detail([track.genre, track.year].filter(Boolean).join(" · "))],
    },
    { label: "Length", order: "length", numeric: true, cell: track => formatDuration(track.length_ms) },
    { label: "Added", order: "added", numeric: true, cell: track => formatDate(track.added_ms).replace(/^\w+ /, "") },
  ];
  return canCreateMounts()
    ? [...shown, { label: "Actions", actions: true, cell: track => actions(track, mounts) }]
    : shown;
}

/** @param {boolean} mayAdd */
function noMusic(mayAdd) {
  const help = canCreateMounts()
    ? "Create a mount first, and then add its music here."
    : "Your role sees only the music that all mounts share.";
  const text = mayAdd ? "Add files or a folder above. Then create a playlist, and put it on a mount." : help;
  return emptyState({ icon: "music", title: "No music yet", text });
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function libraryTab(page, mounts) {
  const { query, signal } = page;
  const owner = ownerChoice(mounts, query.get("mount"));
  const order = select("sort", ORDERS, query.get("sort"));
  order.setAttribute("aria-label", "Sort by");
  order.addEventListener("change", () => tracks.show({ sort: order.value }).catch(showError));
  let view = { q: query.get("q") ?? "", folder: cleanFolder(query.get("folder") ?? ""), sort: order.value };

  /** @type {() => Promise<void>} */
  const refresh = async () => {
    await Promise.all([tracks.refresh(), tree.refresh()]);
  };
  /** @type {(folder: string) => Promise<void>} */
  const open = async folder => {
    await Promise.all([tracks.show({ folder }), tree.show(folder)]);
  };
  const move = async () => {
    await open((await moveFolder(view.folder, mounts)) ?? view.folder);
    await tree.refresh();
  };
  const tree = new FolderTree(signal, open);
  const drop = owner && dropCard(page, owner, () => refresh().catch(showError));
  const selection = owner ? new SelectionBar({ mounts, refresh, signal }) : undefined;
  const heading = h("h2");
  const moveButton = button("Move or rename folder", move, { small: true, icon: "edit" });
  const tracks = trackTable({
    columns: columns(mounts, selection),
    pageSize: PAGE_TRACKS,
    signal,
    view,
    beside: order,
    above: selection?.element,
    empty: noMusic(Boolean(owner)),
    onLoad: (loaded, listed) => {
      view = loaded;
      order.value = view.sort;
      // The browser's Back button then returns from a track's page to the same list.
      page.setQuery({ folder: view.folder || null, q: view.q || null, sort: view.sort === "path" ? null : view.sort });
      setText(heading, view.folder || "All music");
      moveButton.hidden = !owner || !view.folder;
      drop?.setFolder(view.folder);
      selection?.update(view, listed);
    },
  });
  await Promise.all([tracks.refresh(), tree.show(view.folder)]);
  page.every(REFRESH_MS, tracks.refresh);
  page.every(FOLDERS_REFRESH_MS, () => tree.refresh());
  const list = h("div", { class: "stack" }, h("div", { class: "card-header" }, heading, moveButton), tracks.element);
  return [...(drop ? [drop.element] : []), card(null, h("div", { class: "music-library" }, tree.element, list))];
}
