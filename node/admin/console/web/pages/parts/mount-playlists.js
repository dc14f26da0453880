// Puts playlists on a mount, and takes them off.

import { api, mountPath } from "../../lib/api.js";
import { field, input } from "../../lib/form.js";
import { canEdit } from "../../lib/session.js";

/**
 * Whether the user may change a track or a playlist. What is shared needs the right to change all mounts.
 * @param {{mount: string}} item
 */
export const canManage = ({ mount }) => canEdit(mount || "/");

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
    "A playlist with the weight 3 plays three times as many songs as one with the weight 1. Jingles ignore it.";
  return field("Weight", input("weight", { type: "number", min: 1, max: 100, required: true, value }), { hint });
}

/**
 * When a playlist's jingles play; empty for a playlist of songs.
 * @param {Api.PlaylistInfo} playlist
 */
export function jingleText({ settings }) {
  const [songs, minute] = [settings?.jingle_every_songs, settings?.jingle_at_minute ?? null];
  if (songs) return `Jingles, after every ${songs === 1 ? "song" : `${songs} songs`}`;
  return minute === null ? "" : `Jingles, at minute ${minute} of each hour`;
}

/** @param {Api.PlaylistInfo} playlist */
export const playlistKind = playlist => jingleText(playlist) || (playlist.settings?.shuffle ? "Shuffled" : "In order");
