// The dialog that uploads a file.

import { api, apiPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h, setText } from "../../lib/dom.js";
import { checkbox, field, input } from "../../lib/form.js";
import { formatBytes } from "../../lib/format.js";

/** The node enforces this limit. Checking it here saves an upload that would fail. */
const FILE_BYTES_MAX = 64 << 20;
export const MEDIA_TYPES = "audio/*,.mp3,.aac,.m4a,.ogg,.opus,.flac,.webm,.wav,.aiff,.mp4,.mkv,.ts";

/** @param {string} name */
export const filePath = name => apiPath("files", name);
/** @param {string} name */
export const isPicture = name => /\.(png|jpe?g|webp)$/i.test(name);

/**
 * Resolves to the uploaded file, or to undefined if the user cancels.
 * @param {string} title
 * @param {{pictures: boolean}} options Whether covers are offered as well as audio.
 * @returns {Promise<Api.FileInfo | undefined>}
 */
export function uploadDialog(title, { pictures }) {
  const chooser = input("file", {
    type: "file",
    required: true,
    accept: pictures ? `${MEDIA_TYPES},.png,.jpg,.jpeg,.webp` : MEDIA_TYPES,
  });
  const nameInput = input("name", { required: true });
  const progress = h("div", { class: "muted", "aria-live": "polite" });
  // A stored file's name has no commas, because commas separate fallbacks.
  chooser.addEventListener("change", () => {
    nameInput.value = chooser.files?.[0]?.name.replaceAll(",", "") ?? "";
  });

  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ name, replace }) => {
    const file = chooser.files?.[0];
    if (!file?.size) throw new Error("The file is empty. Choose another file.");
    if (file.size > FILE_BYTES_MAX)
      throw new Error("The file is larger than 64 MiB. Shorten it, or encode it at a lower bit rate.");
    if (!replace && (await api.all("files")).some(stored => stored.name === name)) {
      throw new Error(`A file named ${name} exists. Choose another name, or allow replacing it.`);
    }
    setText(progress, `Uploading ${formatBytes(file.size)}…`);
    return api.put(filePath(name), file).finally(() => setText(progress, ""));
  };
  const hint = `MP3, AAC, M4A, Ogg, FLAC, WebM, WAV, AIFF, MP4, Matroska or MPEG-TS, up to 64 MiB.${pictures ? " Covers: PNG, JPEG or WebP, up to 2 MiB." : ""}`;
  return formDialog(
    { title, submit: "Upload", onSubmit },
    field("File", chooser, { hint }),
    field("Store as", nameInput, { hint: "While the file plays, listeners see this name as the title." }),
    checkbox("replace", "Replace a file of the same name"),
    progress,
  );
}
