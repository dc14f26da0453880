// The choice of the playlist that receives tracks, and the dialog "Add to playlist".

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { checkbox, field, input, select, showFields } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { canManage } from "../parts/mount-playlists.js";
import { isClock } from "../parts/playlist-summary.js";
import { isUsable } from "../parts/tracks.js";
import { ownerChoice } from "./owner.js";
import { fillPlaylist } from "./playlist-filling.js";
import { report } from "./report.js";
import { tracksName } from "./track-actions.js";

/**
 * @param {string[]} mounts The mounts that the user may change.
 * @param {{isImport: boolean, mount?: string}} options An import may replace a playlist's tracks.
 */
export async function targetFields(mounts, { isImport, mount }) {
  const playlists = (await api.all("playlists")).filter(playlist => canManage(playlist) && !isClock(playlist));
  const names = playlists.map(playlist => playlist.name);
  const choice = select("playlist", [["", "A new playlist"], ...names]);
  const nameInput = input("name", { required: true });
  const created = h(
    "fieldset",
    { class: "form" },
    field("Name", nameInput),
    ownerChoice(mounts, mount ?? null)?.element,
  );
  const existing = h(
    "fieldset",
    {},
    checkbox("replace", "Replace its tracks and folders", {
      hint: "Otherwise the new tracks follow its chosen tracks.",
    }),
  );
  const show = () => {
    showFields(created, !choice.value);
    showFields(existing, isImport && Boolean(choice.value));
  };
  choice.addEventListener("change", show);
  show();
  /**
   * @param {import("../../lib/form.js").Values} values
   * @returns {import("./playlist-filling.js").Target}
   */
  const read = values => {
    const stored = playlists.find(playlist => playlist.name === values.playlist);
    if (!stored) return { name: values.name.trim(), mode: "create", mount: values.mount };
    return { name: stored.name, mode: values.replace ? "replace" : "append", mount: stored.mount };
  };
  return { elements: [field("Playlist", choice), created, existing], nameInput, read };
}

/**
 * Resolves to whether the user confirmed.
 * @param {Api.TrackInfo[]} tracks
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function addToPlaylist(tracks, mounts) {
  const fields = await targetFields(mounts, { isImport: false, mount: tracks.find(track => track.mount)?.mount });
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    const target = fields.read(values);
    const ids = tracks.filter(track => isUsable(track, target.mount)).map(track => track.id);
    const rule = "A mount's tracks can only be in its own playlists.";
    if (ids.length === 0) throw new Error(`${rule} Choose another playlist.`);
    const { added, warnings } = await fillPlaylist(target, ids);
    const known = warnings.length === 0 && added < ids.length ? " It already had the others." : "";
    if (ids.length < tracks.length) warnings.push(`Left out ${plural(tracks.length - ids.length, "track")}. ${rule}`);
    return { text: `Added ${plural(added, "track")} to ${target.name}.${known}`, warnings };
  };
  return report(
    await formDialog({ title: `Add ${tracksName(tracks)} to a playlist`, submit: "Add", onSubmit }, fields.elements),
  );
}
