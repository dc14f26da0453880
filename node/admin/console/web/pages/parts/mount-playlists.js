// Puts playlists on a mount, takes them off, and describes them in tables.

import { api, mountPath } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { toLocalInput } from "../../lib/format.js";
import { canEdit, seesAllMounts } from "../../lib/session.js";
import { contentText, roleText, timesLines } from "./playlist-summary.js";

/**
 * Whether the user may change a track or a playlist. What is shared needs the right to change all mounts.
 * @param {{mount: string}} item
 */
export const canManage = ({ mount }) => (mount ? canEdit(mount) : canEdit("/") && seesAllMounts());

/** @param {string} name */
export const playlistHref = name => `#/music/playlist/${encodeURIComponent(name)}`;

/** @param {string} entry An item of a mount's setting `playlist`: NAME or NAME:WEIGHT. */
export function parseEntry(entry) {
  const [name, weight = "1"] = entry.split(":");
  return { name, weight: Number(weight) };
}

/**
 * Adds a playlist to a mount, or changes its weight. The weight 0 takes it off the mount.
 * @param {string} mount
 * @param {string} name
 * @param {number} weight
 */
export async function setWeight(mount, name, weight) {
  const { data, etag } = await api.read(mountPath(mount));
  const stored = data.settings?.playlist ?? [];
  const position = stored.findIndex(entry => parseEntry(entry).name === name);
  const playlist = stored.toSpliced(
    position < 0 ? stored.length : position,
    1,
    ...(weight > 0 ? [`${name}:${weight}`] : []),
  );
  await api.patch(mountPath(mount), playlist.length > 0 ? { settings: { playlist } } : { clear: ["playlist"] }, {
    etag,
  });
}

/** @param {number} value */
export function weightField(value) {
  const hint =
    "A playlist with the weight 3 plays three times as many tracks as one with the weight 1. Inserts ignore it.";
  return field("Weight", input("weight", { type: "number", min: 1, max: 100, required: true, value }), { hint });
}

/**
 * The lines below a playlist's name in a table.
 * @param {Api.PlaylistInfo} playlist
 * @param {string | false} more Follows its role.
 */
export const playlistDetails = (playlist, more) =>
  [[roleText(playlist), more].filter(Boolean).join(" · "), contentText(playlist)].map(
    line => line && h("div", { class: "muted small" }, line),
  );

/** @param {Api.PlaylistInfo} playlist */
export const playlistTimes = playlist =>
  timesLines(playlist, toLocalInput(Date.now()).slice(0, 10)).map(line => h("div", { class: "times" }, line));
