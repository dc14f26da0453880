// A track's page: its cue points, tags, cover and file.

import { api, apiPath } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, form, input } from "../../lib/form.js";
import { formatBytes, formatDateTime, formatDuration, formatNumber } from "../../lib/format.js";
import { navigate, reloadPage } from "../../lib/page.js";
import { canCreateMounts } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, card, facts, pageHeader, showError, whileBusy } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { isUsable, trackCover, trackName } from "../parts/tracks.js";
import { coverPicture } from "./cover.js";
import { cueCard } from "./cue-editor.js";
import { tagField } from "./fields.js";
import { folderFold } from "./folder-field.js";
import { ownerChoices } from "./owner.js";
import { folderHref, parentOf } from "./paths.js";
import { addToPlaylist } from "./playlist-target.js";
import { TAGS, tagEdit } from "./tags.js";
import { deleteTracks, enqueue, giveTracks, listen, replaceFile } from "./track-actions.js";

/** @typedef {(track: Api.TrackInfo) => void} OnSaved */

/**
 * @param {Api.TrackInfo} track
 * @param {OnSaved} onSaved
 */
function tagsCard(track, onSaved) {
  if (!canManage(track)) return card("Tags", facts(TAGS.map(({ name, label }) => [label, track[name]])));
  /** @type {import("../../lib/form.js").FormOptions["onSubmit"]} */
  const onSubmit = async (values, element) => {
    const edit = { ...tagEdit([track], values), ...(values.path !== track.paths[0] && { path: values.path }) };
    if (Object.keys(edit).length > 0) {
      track = await api.patch(apiPath("tracks", track.id), edit);
      // The response may include somebody else's changes, which the next save must not undo.
      for (const control of element.querySelectorAll("input")) {
        const tag = TAGS.find(({ name }) => name === control.name);
        control.value = String((tag ? track[tag.name] : track.paths[0]) ?? "");
      }
      onSaved(track);
    }
    toast("Saved the tags.");
  };
  const hint = "The track stays in its playlists, and joins those that play its new folder.";
  const path = input("path", { value: track.paths[0], required: true, spellcheck: "false" });
  return card(
    { title: "Tags", description: "Your changes stay when the file is replaced." },
    form(
      { submit: "Save tags", onSubmit },
      h(
        "div",
        { class: "pair" },
        TAGS.map(tag => tagField([track], tag)),
      ),
      field("Path", path, { hint }),
      folderFold(path),
    ),
  );
}

/**
 * @param {Api.TrackInfo} track
 * @param {OnSaved} onSaved
 */
function coverCard(track, onSaved) {
  const path = apiPath("tracks", track.id, "cover");
  const picture = h("div", { class: "music-cover" });
  const chooser = h("input", { type: "file", accept: "image/*", hidden: true });
  const upload = button("Upload a cover", () => chooser.click(), { icon: "upload" });
  const remove = button("Remove the uploaded cover", async () => {
    onSaved(await api.delete(path));
    upload.focus();
    toast("Removed the cover.");
  });
  chooser.addEventListener("change", () => {
    const file = chooser.files?.[0];
    // Choosing the same file again must fire another event.
    chooser.value = "";
    if (!file) return;
    whileBusy(upload, async () => {
      onSaved(await api.put(path, await coverPicture(file)));
      toast("Saved the cover.");
    }).catch(showError);
  });
  /** @param {Api.TrackInfo} saved */
  const show = saved => {
    fill(picture, trackCover(saved));
    remove.hidden = !saved.edited.includes("cover");
  };
  return {
    element: card("Cover", picture, canManage(track) && h("div", { class: "row" }, upload, remove, chooser)),
    show,
  };
}

/** @param {Api.TrackInfo} track */
const fileFacts = track =>
  facts([
    ["Path", track.paths.map(path => h("div", {}, h("a", { href: folderHref(parentOf(path)) }, path)))],
    ["Belongs to", track.mount || "All mounts (shared)"],
    ["Playing time", formatDuration(track.length_ms)],
    ["Loudness", track.loudness_lufs !== null && `${formatNumber(track.loudness_lufs, 1)} LUFS`],
    ["Size", formatBytes(track.bytes)],
    ["Added", formatDateTime(track.added_ms)],
  ]);

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function trackPage({ params, root, signal }, mounts) {
  let track = await api.get(apiPath("tracks", params[1]), { signal });
  const players = mounts.filter(mount => isUsable(track, mount));
  const remove = async () => {
    if (!(await deleteTracks([track]))) return;
    // Unsaved changes no longer matter.
    for (const element of root.querySelectorAll("form")) element.reset();
    navigate(folderHref(parentOf(track.paths[0])));
  };
  const give = async () => {
    if (await giveTracks([track], mounts)) show(await api.get(apiPath("tracks", track.id), { signal }));
  };
  const replace = async () => {
    if (await replaceFile(track)) reloadPage();
  };
  const back = h("a");
  const header = pageHeader(trackName(track), {
    description: back,
    actions: [
      canCreateMounts() && button("Listen", () => listen(track)),
      players.length > 0 && button("Queue", () => enqueue(track, players)),
      ownerChoices(mounts).length > 0 && button("Add to playlist", () => addToPlaylist([track], mounts)),
      canManage(track) && button("Replace file", replace),
      canManage(track) && ownerChoices(mounts).length > 1 && button("Give to mount", give),
      canManage(track) && button("Delete", remove, { kind: "danger" }),
    ],
  });
  const file = h("div");
  /** @type {OnSaved} */
  const show = saved => {
    track = saved;
    setText(header.querySelector("h1") ?? header, trackName(track));
    back.href = folderHref(parentOf(track.paths[0]));
    setText(back, `Back to ${parentOf(track.paths[0]) || "the library"}`);
    cover.show(track);
    fill(file, fileFacts(track));
  };
  const cover = coverCard(track, show);
  show(track);
  const details = h(
    "div",
    { class: "columns" },
    tagsCard(track, show),
    h("div", { class: "stack" }, cover.element, card("File", file)),
  );
  return [header, await cueCard(track, signal, show), details];
}
