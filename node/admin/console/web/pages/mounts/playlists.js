// The tab "Playlists": the mount's playlists, and their queue.

import { api } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, select } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState, linkButton } from "../../lib/ui.js";
import {
  canManage,
  parseEntry,
  playlistDetails,
  playlistHref,
  playlistTimes,
  setWeight,
  weightField,
} from "../parts/mount-playlists.js";
import { isClock, isInsert } from "../parts/playlist-summary.js";
import { isUsable } from "../parts/tracks.js";
import { streamName } from "./mount.js";
import { queueCard } from "./queue.js";

/** @typedef {import("./mount.js").MountView} MountView */
/** @typedef {{name: string, weight: number, info?: Api.PlaylistInfo}} Row `info` is absent if the user may not see the playlist. */

/**
 * @param {MountView} view
 * @param {string} name
 * @param {number | string} weight
 */
async function change(view, name, weight) {
  await setWeight(view.mount.name, name, Number(weight));
  await view.refresh();
}

/**
 * @param {MountView} view
 * @param {Api.PlaylistInfo[]} playlists
 */
async function add(view, playlists) {
  const present = view.mount.settings.playlist.map(entry => parseEntry(entry).name);
  const names = playlists.map(playlist => playlist.name).filter(name => !present.includes(name));
  if (names.length === 0)
    throw new Error("The mount already has every playlist. Create another one on the Music page.");
  await formDialog(
    { title: "Add a playlist", submit: "Add playlist", onSubmit: ({ name, weight }) => change(view, name, weight) },
    field("Playlist", select("name", names)),
    weightField(1),
  );
}

/**
 * @param {MountView} view
 * @param {Row} row
 */
function rowActions(view, { name, weight, info }) {
  const reweigh = () =>
    formDialog(
      { title: `Weight of ${name}`, submit: "Save", onSubmit: values => change(view, name, values.weight) },
      weightField(weight),
    );
  const remove = () =>
    confirmDialog({
      title: `Take ${name} off ${streamName(view.mount)}?`,
      confirm: "Remove",
      action: () => change(view, name, 0),
      text:
        view.mount.settings.playlist.length > 1
          ? "The other playlists continue."
          : "It is the mount's last playlist, so the music stops.",
    });
  // The attribute makes the table replace these buttons when the weight changes.
  return h(
    "div",
    { class: "row", "data-weight": weight },
    !(info && isInsert(info)) &&
      button("Change weight", reweigh, { small: true, ariaLabel: `Change weight of ${name}` }),
    button("Remove", remove, { small: true, kind: "danger", ariaLabel: `Remove ${name}` }),
  );
}

/** @param {MountView} view */
export async function playlistsTab(view) {
  const { name: mount } = view.mount;
  const mayEdit = canEdit(mount);
  const playlists = (await api.all("playlists", { signal: view.page.signal })).filter(playlist =>
    isUsable(playlist, mount),
  );
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    {
      label: "Playlist",
      wide: true,
      cell: ({ name, info }) => [
        info && canManage(info) ? h("a", { href: playlistHref(name) }, name) : h("strong", {}, name),
        info && playlistDetails(info, !isClock(info) && plural(info.track_count, "track")),
      ],
    },
    { label: "Times", cell: ({ info }) => info && playlistTimes(info) },
    { label: "Weight", numeric: true, cell: ({ weight, info }) => !(info && isInsert(info)) && weight },
  ];
  if (mayEdit) columns.push({ label: "Actions", actions: true, cell: row => rowActions(view, row) });
  const start = playlists.length > 0 ? "Add a playlist" : "Add music to the library and create a playlist";
  const list = table({
    label: "Playlists",
    columns,
    key: row => row.name,
    empty: emptyState({
      icon: "music",
      title: "No playlists",
      text: `${mayEdit ? start : "An operator can add a playlist"} to keep this mount on air without an encoder.`,
      action: mayEdit && playlists.length === 0 && linkButton("Add music", "#/music", { kind: "primary" }),
    }),
  });
  view.watch(({ settings }) =>
    list.update(
      settings.playlist
        .map(parseEntry)
        .map(entry => ({ ...entry, info: playlists.find(playlist => playlist.name === entry.name) })),
    ),
  );
  const actions =
    mayEdit && playlists.length > 0 && button("Add playlist", () => add(view, playlists), { icon: "plus" });
  return [
    card(
      { title: "Playlists", description: "They play whenever no encoder, DJ or relay is on air.", actions },
      list.element,
    ),
    queueCard(view),
  ];
}
