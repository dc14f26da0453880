// The dialog that imports an M3U or PLS file into a playlist.

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { field, input } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { fillPlaylist } from "./playlist-filling.js";
import { targetFields } from "./playlist-target.js";
import { report } from "./report.js";

const LIST_BYTES_MAX = 8 << 20;

/** @param {string[]} mounts The mounts that the user may change. */
export async function importPlaylist(mounts) {
  const fields = await targetFields(mounts, { isImport: true });
  const chooser = input("file", { type: "file", accept: ".m3u,.m3u8,.pls", required: true });
  chooser.addEventListener("change", () => {
    // A playlist's name has no commas or colons.
    fields.nameInput.value ||= chooser.files?.[0]?.name.replace(/\.\w+$|[,:]/g, "") ?? "";
  });
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    const [file, target] = [chooser.files?.[0] ?? new Blob(), fields.read(values)];
    if (file.size > LIST_BYTES_MAX) throw new Error("The file is larger than 8 MiB. Choose an M3U or PLS file.");
    const { files, streams } = await api.post("playlist-entries", file);
    const aboutStreams = "A playlist cannot play web addresses; give the mount a relay instead.";
    if (files.length === 0) throw new Error(`The file lists no audio files. ${streams > 0 ? aboutStreams : ""}`);
    const { added, warnings } = await fillPlaylist(target, files);
    if (streams > 0) warnings.push(`Left out ${plural(streams, "link")}. ${aboutStreams}`);
    return { text: `Imported ${plural(added, "track")} into ${target.name}.`, warnings };
  };
  const hint = "Its entries are matched with the tracks in the library. The music itself is not uploaded.";
  await report(
    await formDialog(
      { title: "Import a playlist", submit: "Import", onSubmit },
      field("M3U or PLS file", chooser, { hint }),
      fields.elements,
    ),
  );
}
