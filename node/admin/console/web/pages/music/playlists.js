// The tab "Playlists".

import { api, apiPath, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, select } from "../../lib/form.js";
import { formatDuration, formatNumber } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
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
import { isClock } from "../parts/playlist-summary.js";
import { isUsable } from "../parts/tracks.js";
import { importPlaylist } from "./playlist-import.js";

const REFRESH_MS = 10_000;

/**
 * The playlist's weight on each of these mounts that has it.
 * @param {string} name
 * @param {string[]} mounts
 */
async function weightsOf(name, mounts) {
  const playing = (await api.get(apiPath("playlists", name))).mounts.filter(mount => mounts.includes(mount));
  const stored = await Promise.all(playing.map(mount => api.get(mountPath(mount))));
  const weightOn = (/** @type {Api.MountInfo} */ { settings }) =>
    settings?.playlist.map(parseEntry).find(entry => entry.name === name)?.weight;
  return new Map(stored.map(mount => [mount.name, weightOn(mount)]));
}

/**
 * @param {string} name
 * @param {string[]} mounts
 */
async function putOnMount(name, mounts) {
  if (mounts.length === 0) throw new Error("There is no mount that can play this playlist. Create a mount first.");
  const weights = await weightsOf(name, mounts);
  const [choice, weighting] = [select("mount", mounts), weightField(1)];
  // The attribute is only the default, so a weight that the user has typed stays.
  const showWeight = () =>
    weighting.querySelector("input")?.setAttribute("value", String(weights.get(choice.value) ?? 1));
  choice.addEventListener("change", showWeight);
  showWeight();
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ mount, weight }) => {
    await setWeight(mount, name, Number(weight));
    toast(`Put ${name} on ${mount}.`);
  };
  await formDialog(
    { title: `Put ${name} on a mount`, submit: "Put on mount", onSubmit },
    field("Mount", choice),
    weighting,
  );
}

/** @param {string} name */
async function remove(name) {
  const action = () => api.delete(apiPath("playlists", name));
  if (
    await confirmDialog({
      title: `Delete ${name}?`,
      text: "It moves to the bin. Its tracks stay in the library.",
      confirm: "Delete playlist",
      action,
    })
  )
    toast(`Deleted ${name}.`);
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function playlistsTab(page, mounts) {
  const mayCreate = mounts.length > 0 || canManage({ mount: "" });
  const refresh = async () => list.update(await api.all("playlists", { signal: page.signal }));
  /** @type {import("../../lib/table.js").Column<Api.PlaylistInfo>} */
  const actions = {
    label: "Actions",
    actions: true,
    cell: ({ name, mount }) =>
      h(
        "div",
        { class: "row" },
        button(
          "Put on mount",
          () =>
            putOnMount(
              name,
              mounts.filter(other => isUsable({ mount }, other)),
            ).then(refresh),
          { small: true, ariaLabel: `Put on mount: ${name}` },
        ),
        canManage({ mount }) && [
          linkButton("Edit", playlistHref(name), { small: true, ariaLabel: `Edit ${name}` }),
          button("Delete", () => remove(name).then(refresh), {
            small: true,
            kind: "danger",
            ariaLabel: `Delete ${name}`,
          }),
        ],
      ),
  };
  /** @type {{element: HTMLElement, update: (rows: Api.PlaylistInfo[]) => void}} */
  const list = table({
    label: "Playlists",
    key: playlist => playlist.name,
    search: playlist => `${playlist.name} ${playlist.mounts.join(" ")}`,
    columns: [
      {
        label: "Playlist",
        wide: true,
        sort: playlist => playlist.name,
        cell: playlist => [
          h("strong", {}, playlist.name),
          playlistDetails(playlist, playlist.mount && `only for ${playlist.mount}`),
        ],
      },
      { label: "Times", cell: playlistTimes },
      {
        label: "Plays on",
        cell: playlist =>
          playlist.mounts.length === 0
            ? h("span", { class: "muted" }, "No mount")
            : playlist.mounts.map(mount => h("div", {}, h("a", { href: mountHref(mount, "playlists") }, mount))),
      },
      {
        label: "Tracks",
        numeric: true,
        sort: playlist => playlist.track_count,
        cell: playlist => !isClock(playlist) && formatNumber(playlist.track_count),
      },
      {
        label: "Length",
        numeric: true,
        sort: playlist => playlist.length_ms,
        cell: playlist => !isClock(playlist) && formatDuration(playlist.length_ms),
      },
      ...(mayCreate ? [actions] : []),
    ],
    empty: emptyState({
      icon: "music",
      title: "No playlists yet",
      text: `A playlist plays the whole library, some folders or chosen tracks. ${mayCreate ? "Create one, and put it on a mount." : "Your role sees only those that all mounts share."}`,
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  return [
    card(
      {
        title: "Playlists",
        actions: mayCreate && [
          button("Import M3U or PLS", () => importPlaylist(mounts).then(refresh), { icon: "upload" }),
          linkButton("New playlist", "#/music/playlist", { kind: "primary", icon: "plus" }),
        ],
      },
      list.element,
    ),
  ];
}
