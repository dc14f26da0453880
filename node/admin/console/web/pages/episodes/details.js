// The fields that describe an episode, and the dialogs that upload, edit and delete one.

import { api, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { InvalidFields, checkbox, field, input, select, textarea } from "../../lib/form.js";
import { fromLocalInput, timeZone, toLocalInput } from "../../lib/format.js";
import { isDj } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { fold } from "../../lib/ui.js";
import { episodePath, uploadDialog } from "./audio.js";

/** @typedef {import("../../lib/form.js").Values} Values */

/** The server enforces these limits. Checking them here keeps a long upload from ending in an error. */
const COVER_BYTES_MAX = 2 << 20;
const DESCRIPTION_BYTES_MAX = 4000;
const NUMBER_MAX = 99_999;
/** The first bytes of a JPEG and of a PNG file. */
const COVER_SIGNATURES = [
  [0xff, 0xd8, 0xff],
  [0x89, 0x50, 0x4e, 0x47],
];

/** @param {Api.EpisodeInfo} episode */
const coverPath = ({ mount, show_id, id }) => mountPath(mount, "shows", show_id, "episodes", id, "cover");
/** @param {Api.EpisodeInfo} episode */
const deleteUploaded = ({ mount, show_id, id }) => api.delete(mountPath(mount, "shows", show_id, "episodes", id));

/**
 * Why the server would reject a cover, or "".
 * @param {File} picture
 */
async function coverProblem(picture) {
  if (picture.size > COVER_BYTES_MAX) return "The cover is larger than 2 MiB. Save it as a JPEG.";
  const start = new Uint8Array(await picture.slice(0, 4).arrayBuffer());
  const isPicture = COVER_SIGNATURES.some(bytes => bytes.every((byte, index) => byte === start[index]));
  return isPicture ? "" : "The cover is not a JPEG or PNG picture. Choose another file.";
}

/** @param {Api.EpisodeInfo} [episode] Absent for a new one. */
function detailFields(episode) {
  /** @type {(name: string, value?: number | null) => HTMLElement} */
  const number = (name, value) => input(name, { type: "number", min: 1, max: NUMBER_MAX, value: value ?? "" });
  const description = textarea("description", { value: episode?.description, rows: 4, autocapitalize: "sentences" });
  const cover = input("cover", { type: "file", accept: ".jpg,.jpeg,.png" });
  const time = input("publish_ms", { type: "datetime-local", min: "1970-01-02T00:00", max: "2200-12-30T00:00" });
  time.value = episode ? toLocalInput(episode.start_ms) : "";
  time.required = Boolean(episode);
  const firstTime = time.value;
  const elements = [
    field("Title", input("title", { value: episode?.title, autocapitalize: "sentences" }), {
      hint: `Leave it empty for ${episode ? "the show's name and the date" : "the file's name"}.`,
    }),
    field("Description (optional)", description),
    (!episode || episode.source === "upload") &&
      field("Publication time", time, {
        hint: `In ${timeZone()}. Listeners get the episode from then on.${episode ? "" : " Leave it empty to publish at once."}`,
      }),
    h(
      "div",
      { class: "pair" },
      field("Season (optional)", number("season", episode?.season)),
      field("Episode number (optional)", number("number", episode?.number)),
    ),
    !isDj() && field("Own cover (optional)", cover, { hint: "A square JPEG or PNG picture of up to 2 MiB." }),
    !isDj() && episode?.has_cover && checkbox("remove_cover", "Remove the present cover"),
    fold(
      { title: "Moved here from another host" },
      field("Episode id (guid)", input("guid", { value: episode?.guid, spellcheck: "false" }), {
        hint: "Podcast apps download an episode again if its id changes. Copy it from the old feed.",
      }),
    ),
  ];
  /** An unchanged value is left out, so that a default keeps following the show. @param {Values} values */
  async function read(values) {
    const picture = cover.files?.[0];
    const message = picture && (await coverProblem(picture));
    if (message) throw new InvalidFields({ control: cover, message });
    if (new Blob([description.value]).size > DESCRIPTION_BYTES_MAX)
      throw new InvalidFields({ control: description, message: "The description is longer than 4,000 bytes." });
    const edit = {
      title: values.title === episode?.title ? undefined : values.title,
      guid: values.guid === episode?.guid ? undefined : values.guid,
      publish_ms: time.value && time.value !== firstTime ? fromLocalInput(time.value) : undefined,
      season: Number(values.season),
      number: Number(values.number),
    };
    return { edit, description: description.value, picture };
  }
  return { elements, read };
}

/**
 * The edit that takes another one back.
 * @param {Api.EpisodeInfo} episode As it was before.
 * @param {{title?: string, guid?: string, publish_ms?: number}} edit
 */
const reversal = ({ title, guid, start_ms, season, number, description }, edit) => ({
  title: edit.title === undefined ? undefined : title,
  guid: edit.guid === undefined ? undefined : guid,
  publish_ms: edit.publish_ms === undefined ? undefined : start_ms,
  season: season ?? 0,
  number: number ?? 0,
  description,
});

/** @param {Api.EpisodeInfo} episode */
export async function editEpisode(episode) {
  const fields = detailFields(episode);
  /** @param {Values} values */
  const onSubmit = async values => {
    const { edit, description, picture } = await fields.read(values);
    await api.patch(episodePath(episode), { ...edit, description });
    try {
      if (picture) await api.put(coverPath(episode), picture);
      else if (values.remove_cover) await api.delete(coverPath(episode));
    } catch (error) {
      await api.patch(episodePath(episode), reversal(episode, edit));
      throw error;
    }
  };
  if (await formDialog({ title: "Edit the episode", submit: "Save", onSubmit }, fields.elements))
    toast("Saved the episode.");
}

/**
 * @param {import("../schedule/shows.js").Show[]} shows Of one mount.
 * @param {string} selected A show's id, or "".
 */
export function uploadEpisode(shows, selected) {
  const fields = detailFields();
  const choices = shows.map(show => [show.id, show.settings.name]);
  const show = select("show", shows.length > 1 ? [["", "Choose a show"], ...choices] : choices, selected);
  show.required = true;
  /** @type {import("./audio.js").Submit} */
  const submit = async (values, send, closed) => {
    const { edit, description, picture } = await fields.read(values);
    const path = mountPath(shows[0].mount, "shows", values.show, "episodes");
    // The episode stays withdrawn until it has its description and cover.
    const reply = await send((chunk, { query, signal }) => {
      // With the last byte, the server adds the episode. Cancelling must then wait for it, and delete it.
      const isComplete = query.offset + chunk.size >= query.bytes;
      const options = { query: { ...query, ...edit, withdrawn: true }, signal: isComplete ? undefined : signal };
      return api.post(path, chunk, options);
    });
    const { episode } = reply;
    if (!episode) throw new Error("The server did not add the episode. Reload the page, and try again.");
    try {
      closed.throwIfAborted();
      if (picture) await api.put(coverPath(episode), picture);
      await api.patch(episodePath(episode), { ...edit, title: edit.title || undefined, description, withdrawn: false });
    } catch (error) {
      // For a repeated upload, the server returns the episode that is already published.
      if (episode.state === "withdrawn") await deleteUploaded(episode);
      throw error;
    }
    return reply;
  };
  const text = "The episode needs no broadcast, and stays until you delete it.";
  return uploadDialog({ title: "Upload an episode", text, done: "The episode is uploaded" }, submit, [
    field("Show", show),
    fields.elements,
  ]);
}

/** @param {Api.EpisodeInfo} episode */
export async function deleteEpisode(episode) {
  const text = "It leaves the feed and the public page, and moves to the bin.";
  const action = () => deleteUploaded(episode);
  if (await confirmDialog({ title: `Delete ${episode.title}?`, text, confirm: "Delete", action }))
    toast("Deleted the episode.");
}
