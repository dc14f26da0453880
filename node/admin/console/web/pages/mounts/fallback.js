// The tab "Fallback": the list of what plays while the mount has no source.

import { ApiError, api, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, select } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { canEdit, isOwner } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, emptyState } from "../../lib/ui.js";
import { isPicture, uploadDialog } from "../parts/upload.js";

/** @typedef {import("./mount.js").MountView} MountView */
/** @typedef {{entry: string, position: number}} Row */

const SILENCE = "silence";

/** @param {string} entry */
const nameOf = entry => (entry === SILENCE ? "Silence" : entry.replace(/^file:/, ""));
/** @param {string} entry */
const kindOf = entry =>
  entry === SILENCE ? "Keeps listeners connected" : entry.startsWith("file:") ? "File" : "Mount";

/**
 * Applies an edit to the current list.
 * @param {MountView} view
 * @param {(entries: string[]) => string[]} edit
 */
async function change(view, edit) {
  await view.refresh();
  const fallback = edit(view.mount.settings.fallback);
  try {
    await api.patch(
      mountPath(view.mount.name),
      fallback.length > 0 ? { settings: { fallback } } : { clear: ["fallback"] },
      { etag: view.etag },
    );
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 412)) throw error;
    throw new Error("Somebody else changed this mount at the same moment. Check the list, and try again.", {
      cause: error,
    });
  }
  await view.refresh();
}

/**
 * Adds an entry at the end, but before silence, after which nothing would play.
 * @param {MountView} view
 * @param {string} entry
 */
async function add(view, entry) {
  await change(view, entries => {
    const position = entries.includes(SILENCE) ? entries.indexOf(SILENCE) : entries.length;
    return entries.includes(entry) ? entries : entries.toSpliced(position, 0, entry);
  });
  toast(`Added ${nameOf(entry)} to the fallbacks.`);
}

/** @param {MountView} view */
async function choose(view) {
  const [files, mounts] = await Promise.all([api.all("files"), api.all("mounts")]);
  const entries = [
    ...files.filter(file => !isPicture(file.name)).map(file => `file:${file.name}`),
    ...mounts.map(mount => mount.name),
    SILENCE,
  ].filter(entry => entry !== view.mount.name && !view.mount.settings.fallback.includes(entry));
  if (entries.length === 0) throw new Error("Every file and mount is already in the list. Upload a file first.");
  const labels = Object.fromEntries(mounts.map(mountChoice));
  const choice = select(
    "entry",
    entries.map(entry => [
      entry,
      entry === SILENCE ? nameOf(entry) : `${kindOf(entry)}: ${labels[entry] ?? nameOf(entry)}`,
    ]),
  );
  await formDialog(
    { title: "Add a fallback", submit: "Add fallback", onSubmit: ({ entry }) => add(view, entry) },
    field("Play", choice, { hint: "A mount must have the same format as this one. Files are converted." }),
  );
}

/** @param {MountView} view */
async function upload(view) {
  const file = await uploadDialog("Upload a fallback", { pictures: false });
  if (file) await add(view, `file:${file.name}`);
}

/**
 * @param {string[]} entries
 * @param {string} entry
 */
function movedUp(entries, entry) {
  const index = entries.indexOf(entry);
  return index < 1 ? entries : entries.toSpliced(index - 1, 2, entry, entries[index - 1]);
}

/** @param {MountView} view */
export async function fallbackTab(view) {
  const mayEdit = canEdit(view.mount.name);
  /** @type {import("../../lib/table.js").Column<Row>} */
  const actions = {
    label: "Actions",
    actions: true,
    cell: ({ entry, position }) =>
      h(
        "div",
        { class: "row" },
        position > 1 &&
          button("Move up", () => change(view, entries => movedUp(entries, entry)), {
            small: true,
            ariaLabel: `Move up ${nameOf(entry)}`,
          }),
        button("Remove", () => change(view, entries => entries.filter(other => other !== entry)), {
          small: true,
          kind: "danger",
          ariaLabel: `Remove ${nameOf(entry)}`,
        }),
      ),
  };
  /** @param {string} entry */
  const isPlaying = entry => view.mount.playing.kind === "fallback" && view.mount.playing.name === entry;
  const stopped =
    view.mount.settings.playlist.length > 0 ? "the source stops and the playlists cannot play" : "the source stops";
  const list = table({
    label: "Fallbacks",
    key: (/** @type {Row} */ row) => row.entry,
    columns: [
      {
        label: "Plays",
        cell: ({ entry, position }) => [
          `${position}. `,
          h("strong", {}, nameOf(entry)),
          " ",
          isPlaying(entry) && badge("Playing", "warn"),
        ],
      },
      { label: "Kind", cell: ({ entry }) => kindOf(entry) },
      ...(mayEdit ? [actions] : []),
    ],
    empty: emptyState({
      icon: "file",
      title: "No fallback",
      text: `If ${stopped}, listeners hear nothing and are then disconnected. ${mayEdit ? "Add" : "An operator can add"} a file, another mount or silence.`,
    }),
  });
  view.watch(({ settings }) =>
    list.update([...new Set(settings.fallback)].map((entry, index) => ({ entry, position: index + 1 }))),
  );
  return [
    card(
      {
        title: "Fallback",
        description: "While no source or playlist is on air, listeners hear the first entry that has audio.",
        actions: mayEdit && [
          button("Add fallback", () => choose(view), { icon: "plus" }),
          isOwner() && button("Upload file", () => upload(view), { kind: "primary", icon: "upload" }),
        ],
      },
      list.element,
    ),
  ];
}
