// The dialogs that act on tracks and folders. Those that change something resolve to whether they did.

import { api, apiPath, errorText, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { fill, h, setText } from "../../lib/dom.js";
import { checkbox, checkboxList, field, input, select } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { toast } from "../../lib/toast.js";
import { notice } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { sendInChunks } from "../parts/chunked-upload.js";
import { trackLabel, trackName } from "../parts/tracks.js";
import { MEDIA_TYPES } from "../parts/upload.js";
import { coverPicture } from "./cover.js";
import { gainField, tagField } from "./fields.js";
import { folderField } from "./folder-field.js";
import { ownerChoices, sharedPlaylistsNotice } from "./owner.js";
import { cleanFolder, parentOf } from "./paths.js";
import { report } from "./report.js";
import { TAGS, commonText, tagEdit } from "./tags.js";

/** @typedef {import("../../lib/form.js").Values} Values */

const TRACKS_PER_REQUEST = 50_000;
/** Each track stores its own copy of a cover. */
const COVERS_MAX = 100;
/** The node changes many tracks in several steps. */
const PATIENT = { timeoutMs: 300_000 };
/** These differ from song to song. */
const TAGS_OF_ONE_SONG = ["title", "track_number", "isrc"];
const KEEP_OWNER = "keep";

/** @param {Api.TrackInfo[]} tracks */
export const tracksName = tracks => (tracks.length === 1 ? trackName(tracks[0]) : plural(tracks.length, "track"));

/**
 * The tracks that the user may change, and a notice about the others.
 * @param {Api.TrackInfo[]} selected
 */
function changeable(selected) {
  const tracks = selected.filter(canManage);
  if (tracks.length === 0) throw new Error("Your role cannot change any of these tracks.");
  const others = selected.length - tracks.length;
  const note = others > 0 && notice("info", `This leaves out ${plural(others, "track")} that your role cannot change.`);
  return { tracks, name: tracksName(tracks), note };
}

/**
 * @param {Api.TrackInfo[]} tracks
 * @param {(ids: string[]) => Promise<unknown>} send
 * @param {number} [tracksPerRequest]
 */
async function inRequests(tracks, send, tracksPerRequest = TRACKS_PER_REQUEST) {
  let done = 0;
  // A request that spans several mounts needs the right to change all mounts.
  for (const mount of new Set(tracks.map(track => track.mount))) {
    const ids = tracks.filter(track => track.mount === mount).map(track => track.id);
    while (ids.length > 0) {
      const part = ids.splice(0, tracksPerRequest);
      await send(part).catch(cause => {
        throw done > 0
          ? new Error(`This stopped after ${plural(done, "track")}. ${errorText(cause)}`, { cause })
          : cause;
      });
      done += part.length;
    }
  }
}

/**
 * @param {Api.TrackInfo[]} tracks
 * @param {import("./tags.js").TrackEdit} edit
 * @param {string} text Reports the success.
 */
async function applyEdit(tracks, edit, text) {
  await inRequests(tracks, ids => api.post("tracks/edit", { tracks: ids, edit }, PATIENT));
  return { text, warnings: [] };
}

/** @param {Api.TrackInfo} track */
export async function listen(track) {
  const audio = h("audio", {
    controls: true,
    autoplay: true,
    src: api.url(apiPath("tracks", track.id, "audio")),
    "aria-label": trackName(track),
  });
  const player = h("div", { class: "stack" }, audio);
  audio.addEventListener("error", () =>
    fill(player, notice("warn", "The file did not load, or this browser cannot play its format.")),
  );
  await showDialog("Listen", trackLabel(track, track.album), player);
  // This also ends the download.
  audio.removeAttribute("src");
  audio.load();
}

/**
 * @param {Api.TrackInfo} track
 * @param {string[]} mounts
 */
export async function enqueue(track, mounts) {
  /** @param {Values} values */
  const onSubmit = async ({ mount }) => {
    await api.post(mountPath(mount, "queue"), { track: track.id });
    toast(`Added ${trackName(track)} to the queue of ${mount}.`);
  };
  await formDialog(
    { title: `Queue ${trackName(track)}`, submit: "Add to queue", onSubmit },
    field("Mount", select("mount", mounts), {
      hint: "It plays after the current track, and after those that were added earlier.",
    }),
  );
}

/** @param {Api.TrackInfo[]} selected */
export async function editTracks(selected) {
  const { tracks, name, note } = changeable(selected);
  const tags = TAGS.filter(tag => tracks.length === 1 || !TAGS_OF_ONE_SONG.includes(tag.name));
  const differing = tags.filter(tag => commonText(tracks, tag.name) === null);
  const removed = checkboxList(
    "Remove from all",
    differing.map(tag => [tag.name, `No ${tag.label.toLowerCase()}`]),
  );
  /** @param {Values} values */
  const onSubmit = values => {
    const edit = tagEdit(tracks, values, removed.read());
    if (values.gain_db !== (commonText(tracks, "gain_db") ?? "")) edit.gain_db = Number(values.gain_db);
    if (Object.keys(edit).length === 0) throw new Error("Change at least one field.");
    return applyEdit(tracks, edit, `Saved ${name}.`);
  };
  return report(
    await formDialog(
      { title: `Edit ${name}`, submit: "Save", onSubmit },
      note,
      tracks.length > 1 && h("p", { class: "muted" }, "Only the fields that you change are saved."),
      h(
        "div",
        { class: "pair" },
        tags.map(tag => tagField(tracks, tag)),
        gainField(tracks).element,
      ),
      differing.length > 0 && removed.element,
    ),
  );
}

/** @param {Api.TrackInfo[]} selected */
export async function moveTracks(selected) {
  const { tracks, name, note } = changeable(selected);
  /** @param {Values} values */
  const onSubmit = values => {
    const folder = cleanFolder(values.folder);
    return applyEdit(
      tracks,
      { folder, leave_playlists: !values.keep },
      `Moved ${name} to ${folder || "the top of the library"}.`,
    );
  };
  const hint =
    "Pick a folder from the list, or type a new one such as Jazz/Live. Leave it empty for the top of the library.";
  return report(
    await formDialog(
      { title: `Move ${name}`, submit: "Move", onSubmit },
      note,
      folderField("Folder", "folder", { value: parentOf(tracks[0].paths[0]), hint }),
      checkbox("keep", "Keep them in their playlists", { checked: true }),
    ),
  );
}

/**
 * @param {Api.TrackInfo[]} selected
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function giveTracks(selected, mounts) {
  const { tracks, name, note } = changeable(selected);
  /** @param {Values} values */
  const onSubmit = ({ mount }) =>
    applyEdit(tracks, { mount }, mount ? `Gave ${name} to ${mount}.` : `Shared ${name} with all mounts.`);
  const hint = "Only a mount's own playlists can play its tracks.";
  const owner = select("mount", ownerChoices(mounts), tracks[0].mount);
  return report(
    await formDialog(
      { title: `Give ${name} to a mount`, submit: "Save", onSubmit },
      note,
      field("Belongs to", owner, { hint }),
      sharedPlaylistsNotice(owner),
    ),
  );
}

/** @param {Api.TrackInfo[]} selected */
export async function coverTracks(selected) {
  const { tracks, name, note } = changeable(selected);
  if (tracks.length > COVERS_MAX) throw new Error(`Select at most ${COVERS_MAX} tracks to give them a cover.`);
  const chooser = input("picture", { type: "file", accept: "image/*", required: true });
  const onSubmit = async () => {
    const picture = await coverPicture(chooser.files?.[0] ?? new Blob());
    await inRequests(tracks, ([id]) => api.put(apiPath("tracks", id, "cover"), picture), 1);
    return { text: `Saved the cover of ${name}.`, warnings: [] };
  };
  return report(
    await formDialog(
      { title: `Cover for ${name}`, submit: "Upload", onSubmit },
      note,
      field("Picture", chooser, { hint: "A large picture is scaled down." }),
    ),
  );
}

/**
 * Resolves to whether the track has got another file.
 * @param {Api.TrackInfo} track
 */
export async function replaceFile(track) {
  const [{ mount, paths }, progress] = [track, h("p", { class: "muted", role: "status" })];
  const chooser = input("file", { type: "file", accept: MEDIA_TYPES, required: true });
  const onSubmit = async () => {
    const [path] = paths;
    const reply = await sendInChunks(
      { file: chooser.files?.[0] ?? new File([], path), path },
      (chunk, query) => api.post("tracks", chunk, { query: { ...query, mount, path, replace: true } }),
      text => setText(progress, text),
    );
    const text =
      reply.state === "added" ? `Replaced the file of ${trackName(track)}.` : "The track has this file already.";
    return { text, warnings: reply.warning ? [reply.warning] : [] };
  };
  const hint = "The track keeps its path, your edits and its playlists. The present file moves to the bin.";
  const options = { title: `Replace the file of ${trackName(track)}`, submit: "Replace", onSubmit };
  return report(await formDialog(options, field("File", chooser, { hint }), progress));
}

/** @param {Api.TrackInfo[]} selected */
export async function deleteTracks(selected) {
  const { tracks, name } = changeable(selected);
  const action = () => inRequests(tracks, ids => api.post("tracks/delete", { tracks: ids }, PATIENT));
  const text = "The audio leaves the library and every playlist, and moves to the bin.";
  const isDeleted = await confirmDialog({ title: `Delete ${name}?`, text, confirm: "Delete", action });
  if (isDeleted) toast(`Deleted ${name}.`);
  return isDeleted;
}

/**
 * Resolves to the folder's new path, or to undefined if the user cancels.
 * @param {string} folder
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function moveFolder(folder, mounts) {
  /** @param {Values} values */
  const onSubmit = async values => {
    const to = cleanFolder(values.to);
    const body = {
      folder,
      to: to === folder ? undefined : to,
      mount: values.mount === KEEP_OWNER ? undefined : values.mount,
    };
    if (body.to === undefined && body.mount === undefined) throw new Error("Enter another path, or choose a mount.");
    const { tracks, warnings } = await api.post("track-folders/move", body, PATIENT);
    return { to, text: `${to === folder ? "Changed" : "Moved"} ${plural(tracks, "track")}.`, warnings };
  };
  const hint = "Change its name, or pick the folder to move it into. Playlists that play the folder follow it.";
  const owner = select("mount", [[KEEP_OWNER, "No change"], ...ownerChoices(mounts)]);
  const result = await formDialog(
    { title: `Move or rename ${folder}`, submit: "Save", onSubmit },
    folderField("New path", "to", { value: folder, hint, keepsName: true }),
    field("Belongs to", owner),
    sharedPlaylistsNotice(owner),
  );
  await report(result);
  return result?.to;
}
