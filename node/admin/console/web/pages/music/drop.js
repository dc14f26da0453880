// The card that takes files and folders for the library.

import { h } from "../../lib/dom.js";
import { button, card, showError } from "../../lib/ui.js";
import { Uploads } from "./uploads.js";

/**
 * The files in a dropped file or folder.
 * @param {FileSystemEntry} entry
 * @returns {Promise<import("./uploads.js").Found[]>}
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
 * @param {(found: import("./uploads.js").Found[]) => void} add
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
  const uploads = new Uploads(page, onIdle);
  acceptDrops(page, found => uploads.add(found, owner.control.value));
  /** @type {(label: string, webkitdirectory: boolean) => HTMLElement[]} */
  const picker = (label, webkitdirectory) => {
    const chooser = h("input", { type: "file", multiple: true, webkitdirectory, hidden: true });
    chooser.addEventListener("change", () => {
      uploads.add(
        [...(chooser.files ?? [])].map(file => ({ file, path: file.webkitRelativePath || file.name })),
        owner.control.value,
      );
      // Choosing the same files again must fire another event.
      chooser.value = "";
    });
    return [button(label, () => chooser.click(), { icon: "upload" }), chooser];
  };
  const description =
    "MP3, AAC, M4A, Ogg, FLAC, WAV and more. Duplicates are skipped, and an interrupted upload resumes when you add it again.";
  return card(
    { title: "Add music", description, actions: owner.element },
    h(
      "div",
      { class: "music-drop" },
      h("span", { class: "muted" }, "Drop files or folders here"),
      h("div", { class: "row" }, picker("Choose files", false), picker("Choose folder", true)),
    ),
    uploads.element,
  );
}
