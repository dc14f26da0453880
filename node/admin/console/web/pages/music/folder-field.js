// Fields in which the user picks a folder of the library.

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { InvalidFields, field, input } from "../../lib/form.js";
import { fold, showError } from "../../lib/ui.js";
import { FolderTree } from "./folder-tree.js";
import { cleanFolder, nameOf, parentOf } from "./paths.js";

/**
 * The library's folders. Choosing one writes it into the control.
 * @param {HTMLInputElement} control
 * @param {boolean} keepsName Whether the path's last part stays, so that only the folder above it changes.
 */
function folderList(control, keepsName) {
  const tree = new FolderTree(undefined, async folder => {
    control.value = keepsName ? (folder && `${folder}/`) + nameOf(control.value) : folder;
    control.dispatchEvent(new Event("input", { bubbles: true }));
    await tree.show(folder);
  });
  tree.element.classList.add("music-picker");
  tree.element.setAttribute("aria-label", "Existing folders");
  const none = h("p", { class: "muted", hidden: true }, "The library has no folders yet.");
  const load = () =>
    tree.show(cleanFolder(keepsName ? parentOf(control.value) : control.value)).then(() => {
      none.hidden = !tree.element.hidden;
    }, showError);
  return { element: h("div", {}, tree.element, none), load };
}

/**
 * A folder that is picked from the list, or typed if it is new.
 * @param {string} label
 * @param {string} name
 * @param {{value: string, hint: string, keepsName?: boolean}} options
 */
export function folderField(label, name, { value, hint, keepsName = false }) {
  const control = input(name, { value, spellcheck: "false" });
  const list = folderList(control, keepsName);
  list.load();
  return [field(label, control, { hint }), list.element];
}

/**
 * A fold that picks the folder of a file's path.
 * @param {HTMLInputElement} control
 */
export function folderFold(control) {
  const list = folderList(control, true);
  const element = fold({ title: "Pick its folder" }, list.element);
  element.addEventListener("toggle", list.load, { once: true });
  return element;
}

/**
 * Why a playlist would get no track from a folder, or "".
 * @param {string} folder
 * @param {string} mount
 */
async function folderProblem(folder, mount) {
  /** @param {string} [owner] */
  const count = async owner => (await api.get("tracks", { query: { folder, mount: owner, limit: 1 } })).total;
  if ((await count("")) > 0 || (mount && (await count(mount)) > 0)) return "";
  if ((await count()) > 0)
    return `Its tracks belong to ${mount ? "another" : "one"} mount. Share them, or let the playlist belong to that mount.`;
  return folder ? `The library has no folder ${folder}. Pick one from the list.` : "Upload some music first.";
}

/**
 * Resolves to a folder that has tracks, where "" is the whole library, or to undefined if the user cancels.
 * @param {string} mount The mount that will play them; empty for a shared playlist.
 */
export async function pickFolder(mount) {
  /**
   * @param {import("../../lib/form.js").Values} values
   * @param {HTMLFormElement} form
   */
  const onSubmit = async (values, form) => {
    const folder = cleanFolder(values.folder);
    const message = await folderProblem(folder, mount);
    if (message) throw new InvalidFields({ control: form.querySelector("[name=folder]"), message });
    return { folder };
  };
  const hint = "Pick it from the list. Its subfolders play too.";
  const chosen = await formDialog(
    { title: "Add a folder", submit: "Add folder", onSubmit },
    folderField("Folder", "folder", { value: "", hint }),
  );
  return chosen?.folder;
}
