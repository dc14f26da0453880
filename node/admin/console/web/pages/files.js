// The stored files: fallbacks, intros and covers.

import { api } from "../lib/api.js";
import { confirmDialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { formatBytes } from "../lib/format.js";
import { mountHref } from "../lib/page.js";
import { isOwner } from "../lib/session.js";
import { table } from "../lib/table.js";
import { toast } from "../lib/toast.js";
import { button, card, emptyState, pageHeader } from "../lib/ui.js";
import { filePath, isPicture, uploadDialog } from "./parts/upload.js";

const REFRESH_MS = 5000;

/** @param {Api.FileInfo} file */
function usedBy({ name, mounts, ready }) {
  if (mounts.length === 0) return h("span", { class: "muted" }, "Not in use");
  return mounts.map(mount =>
    h(
      "div",
      {},
      h("a", { href: mountHref(mount) }, mount),
      !ready.includes(mount) && !isPicture(name) && h("span", { class: "muted small" }, " not converted yet"),
    ),
  );
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const refresh = async () => files.update(await api.all("files", { signal: page.signal }));
  const upload = async () => {
    const file = await uploadDialog("Upload a file", { pictures: true });
    if (!file) return;
    toast(`Uploaded ${file.name}.`);
    await refresh();
  };
  /** @param {string} name */
  const remove = async name => {
    const text = "The file is removed from every server. This cannot be undone.";
    if (
      !(await confirmDialog({
        title: `Delete ${name}?`,
        text,
        confirm: "Delete file",
        action: () => api.delete(filePath(name)),
      }))
    )
      return;
    toast(`Deleted ${name}.`);
    await refresh();
  };
  /** @type {import("../lib/table.js").Column<Api.FileInfo>} */
  const actions = {
    label: "Actions",
    actions: true,
    cell: ({ name }) =>
      button("Delete", () => remove(name), { kind: "danger", small: true, ariaLabel: `Delete ${name}` }),
  };
  /** @type {{element: HTMLElement, update: (rows: Api.FileInfo[]) => void}} */
  const files = table({
    label: "Files",
    key: file => file.name,
    search: file => file.name,
    columns: [
      { label: "File", wide: true, sort: file => file.name, cell: file => h("strong", {}, file.name) },
      { label: "Used by", cell: usedBy },
      { label: "Size", numeric: true, sort: file => file.bytes, cell: file => formatBytes(file.bytes) },
      ...(isOwner() ? [actions] : []),
    ],
    empty: emptyState({
      icon: "file",
      title: "No files yet",
      text: isOwner()
        ? "Upload an audio file, then add it on a mount's Fallback tab. It plays whenever the mount has no source."
        : "An owner can upload an audio file that plays whenever a mount has no source.",
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  page.root.append(
    pageHeader("Files", {
      description: "Fallbacks, intros and pictures. The tracks for playlists are on the Music page.",
      actions: isOwner() && button("Upload file", upload, { kind: "primary", icon: "upload" }),
    }),
    card(null, files.element),
  );
}
