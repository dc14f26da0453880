// Uploads and plays the audio of shows. Staff and DJs use the same dialogs, with different routes.

import { errorView } from "../../lib/advice.js";
import { api, apiPath, errorText, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { formatDateTime } from "../../lib/format.js";
import { isDj } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { notice } from "../../lib/ui.js";
import { sendInChunks } from "../parts/chunked-upload.js";
import { MEDIA_TYPES } from "../parts/upload.js";

/** @typedef {ReturnType<typeof audioPath> | ReturnType<typeof uploadPath>} AudioPath */

/** @param {Api.EpisodeInfo} episode */
export const episodePath = ({ mount, show_id, id }) =>
  isDj() ? apiPath("dj", "shows", show_id, "episodes", id) : mountPath(mount, "shows", show_id, "episodes", id);
/** @param {Api.EpisodeInfo} episode */
export const audioPath = episode => /** @type {const} */ (`${episodePath(episode)}/audio`);
/** @param {Pick<Api.BroadcastInfo, "mount" | "show_id" | "regular_start">} broadcast */
const uploadPath = ({ mount, show_id, regular_start }) =>
  isDj()
    ? apiPath("dj", "shows", show_id, "broadcasts", regular_start, "upload")
    : mountPath(mount, "shows", show_id, "broadcasts", regular_start, "upload");

/**
 * The browser's own player, for a dialog. Call `close` when the dialog has closed.
 * @param {AudioPath | "mounts/{}/recordings/audio"} path
 * @param {{label: string, autoplay?: boolean, untrimmed?: boolean, range?: {from_ms: number, until_ms: number}}} options
 *   `range` is for a recording.
 */
export function audioPlayer(path, { label, autoplay, untrimmed, range }) {
  const closed = new AbortController();
  const audio = h("audio", { controls: true, autoplay, preload: "metadata", "aria-label": label });
  const problem = h("div", { role: "alert" });
  /** @param {unknown} error */
  const report = error => closed.signal.aborted || fill(problem, notice("bad", errorView(error)));
  audio.addEventListener("error", () => report("The audio could not be loaded. Close this dialog, and try again."));
  api.mediaUrl(path, { query: { untrimmed, ...range }, signal: closed.signal }).then(url => {
    audio.src = url;
  }, report);
  const close = () => {
    closed.abort();
    URL.revokeObjectURL(audio.src);
  };
  return { audio, close, element: h("div", { class: "stack" }, audio, problem) };
}

/**
 * @typedef {(chunk: Blob, options: {query: {name: string, bytes: number, key: string, offset: number}, signal: AbortSignal}) => Promise<Api.UploadShowAudioReply>} PostChunk
 * @typedef {(values: import("../../lib/form.js").Values, send: (post: PostChunk) => Promise<Api.UploadShowAudioReply>, closed: AbortSignal) => Promise<Api.UploadShowAudioReply>} Submit
 */

/**
 * @param {AudioPath} path
 * @param {{title: string, text: string, done: string}} words
 */
export const uploadAudio = (path, words) =>
  uploadDialog(words, (_, send) => send((chunk, options) => api.post(path, chunk, options)));

/**
 * Closing the dialog stops the upload.
 * @param {{title: string, text: string, done: string}} words
 * @param {Submit} submit Calls `send` to upload the chosen file.
 * @param {import("../../lib/dom.js").Child} [fields] They follow the file's field.
 */
export async function uploadDialog({ title, text, done }, submit, fields) {
  const closed = new AbortController();
  const chooser = input("file", { type: "file", required: true, accept: MEDIA_TYPES });
  const [bar, state] = [h("progress", { hidden: true, "aria-label": "Upload" }), h("div", { class: "muted small" })];
  /** @param {PostChunk} post */
  const send = async post => {
    const [file] = chooser.files ?? [];
    Object.assign(bar, { hidden: false, max: file.size, value: 0 });
    try {
      return await sendInChunks(
        { file, path: file.name },
        (chunk, query) => post(chunk, { query: { ...query, name: file.name }, signal: closed.signal }),
        (progress, sentBytes = bar.value) => {
          setText(state, progress);
          bar.value = sentBytes;
        },
      );
    } finally {
      bar.hidden = true;
      setText(state, "");
    }
  };
  const status = h("div", {}, bar, state);
  const dialog = formDialog(
    { title, submit: "Upload", onSubmit: values => submit(values, send, closed.signal) },
    h("p", {}, text),
    field("File", chooser, {
      hint: "MP3, AAC, M4A, Ogg, FLAC, WAV or AIFF. If the upload is interrupted, choose the same file again, and it resumes.",
    }),
    fields,
    status,
  );
  status.closest("dialog")?.addEventListener("close", () => closed.abort());
  const reply = await dialog;
  if (reply?.warning) await showDialog(done, notice("warn", errorText(reply.warning)));
  else if (reply) toast(`${done}.`);
}

/** @param {Api.BroadcastInfo} broadcast */
export function uploadForBroadcast(broadcast) {
  const text = `The file goes on air on ${formatDateTime(broadcast.start_ms)}, unless a DJ of the show is live.${broadcast.has_upload ? " It replaces the earlier file." : ""}`;
  return uploadAudio(uploadPath(broadcast), {
    title: `Upload a file for ${broadcast.show_name}`,
    text,
    done: "The file is uploaded",
  });
}

/** @param {Api.BroadcastInfo} broadcast */
export async function playUpload(broadcast) {
  const player = audioPlayer(uploadPath(broadcast), { label: "Uploaded file", autoplay: true });
  await showDialog(`File for ${formatDateTime(broadcast.start_ms)}`, player.element);
  player.close();
}

/** @param {Api.BroadcastInfo} broadcast */
export async function removeUpload(broadcast) {
  const text = `The file for ${formatDateTime(broadcast.start_ms)} is deleted, and does not go on air.`;
  const action = () => api.delete(uploadPath(broadcast));
  if (
    await confirmDialog({ title: `Remove the file for ${broadcast.show_name}?`, text, confirm: "Remove file", action })
  )
    toast("Removed the file.");
}
