// The card that takes files and folders for the library.

import { h, setText } from "../../lib/dom.js";
import { button, card, showError } from "../../lib/ui.js";
import { sharedPlaylistsNotice } from "./owner.js";
import { uploadProgress } from "./upload-progress.js";
import { uploads } from "./uploads.js";

/** @typedef {import("./upload-rules.js").Found} Found */

/**
 * The files in a dropped file or folder.
 * @param {FileSystemEntry} entry
 * @returns {Promise<Found[]>}
 */
async function filesIn(entry) {
  if (entry.isFile) {
    const file = await new Promise((resolve, reject) =>
      /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject),
    );
    return [{ file, path: entry.fullPath.replace(/^\//, "") }];
  }
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  const found = [];
  // A reader returns a folder's entries in batches, and then an empty one.
  for (;;) {
    /** @type {FileSystemEntry[]} */
    const batch = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    if (batch.length === 0) return found.flat();
    for (const child of batch) found.push(await filesIn(child));
  }
}

/**
 * The whole window accepts a drop, because the browser would otherwise leave the page to play the file.
 * @param {import("../../lib/page.js").Page} page
 * @param {(found: Found[]) => void} add
 */
function acceptDrops({ root, signal }, add) {
  addEventListener(
    "dragover",
    event => {
      if (!event.dataTransfer?.types.includes("Files")) return;
      event.preventDefault();
      root.classList.add("music-dragging");
    },
    { signal },
  );
  addEventListener("dragleave", () => root.classList.remove("music-dragging"), { signal });
  addEventListener(
    "drop",
    event => {
      root.classList.remove("music-dragging");
      const entries = [...(event.dataTransfer?.items ?? [])].flatMap(item => item.webkitGetAsEntry() ?? []);
      if (entries.length === 0) return;
      event.preventDefault();
      Promise.all(entries.map(filesIn)).then(found => add(found.flat()), showError);
    },
    { signal },
  );
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {{control: HTMLSelectElement, element: HTMLElement}} owner
 * @param {() => unknown} onIdle Called when all uploads have ended.
 */
export function dropCard(page, owner, onIdle) {
  let folder = "";
  const invitation = h("span", { class: "muted" });
  /** @param {Found[]} found */
  const add = found => uploads.add(found, { folder, mount: owner.control.value });
  acceptDrops(page, add);
  /** @type {(label: string, webkitdirectory: boolean) => HTMLElement[]} */
  const picker = (label, webkitdirectory) => {
    const chooser = h("input", { type: "file", multiple: true, webkitdirectory, hidden: true });
    chooser.addEventListener("change", () => {
      add([...(chooser.files ?? [])].map(file => ({ file, path: file.webkitRelativePath || file.name })));
      // Choosing the same files again must fire another event.
      chooser.value = "";
    });
    return [button(label, () => chooser.click(), { icon: "upload" }), chooser];
  };
  const description =
    "MP3, AAC, M4A, Ogg, FLAC, WAV and more. A file replaces the audio of the track at the same path, unless both artist and title differ.";
  const element = card(
    { title: "Add music", description, actions: owner.element },
    sharedPlaylistsNotice(owner.control),
    h(
      "div",
      { class: "music-drop" },
      invitation,
      h("div", { class: "row" }, picker("Choose files", false), picker("Choose folder", true)),
    ),
    uploadProgress(page.signal, onIdle),
  );
  /** @param {string} target The folder of the library that receives the files. */
  const setFolder = target => {
    folder = target;
    setText(invitation, `Drop files or folders here${folder && `, to add them to ${folder}`}`);
  };
  return { element, setFolder };
}
