// The bin, which keeps deleted tracks, playlists, shows, episodes, DJs and mounts.

import { api } from "../lib/api.js";
import { formDialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { formatBytes, formatDate, formatDateTime, plural } from "../lib/format.js";
import { toast } from "../lib/toast.js";
import { button, card, emptyState, pageHeader } from "../lib/ui.js";
import { ITEMS_TIMEOUT_MS, itemName, itemNames, itemTable, restoreItems } from "./parts/items.js";

const REFRESH_MS = 15_000;
const OPTIONS = { timeoutMs: ITEMS_TIMEOUT_MS };

/** @param {Api.ItemInfo[]} items */
const restore = items => restoreItems(items, choice => api.post("bin/restore", choice, OPTIONS));

/**
 * Earlier versions stay in the bin, because they would undo uploads.
 * @param {Api.ItemInfo[]} items
 */
async function restoreDeleted(items) {
  const deleted = items.filter(item => !item.is_earlier_version);
  if (deleted.length === 0) throw new Error("These are earlier versions of tracks. Restore each one by itself.");
  await restore(deleted);
}

/** @param {Api.ItemInfo[]} items */
async function purge(items) {
  const [count, ids] = [plural(items.length, "item"), items.map(item => item.id)];
  const onSubmit = () => api.post("bin/empty", { items: ids }, { ...OPTIONS, isConfirmed: true });
  const reply = await formDialog(
    { title: `Delete ${count} for good?`, submit: "Delete for good", danger: true, onSubmit },
    itemNames(items),
    h("p", {}, "Only a backup can bring them back."),
  );
  if (reply) toast(`Deleted ${count} for good.`);
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  /** @type {(label: string, action: typeof purge, items: Api.ItemInfo[], name?: string) => HTMLElement} */
  const control = (label, action, items, name) =>
    button(label, () => action([...items]).then(bin.refresh), {
      small: true,
      kind: action === purge ? "danger" : undefined,
      ariaLabel: name && `${label}: ${name}`,
    });
  /** @type {ReturnType<typeof itemTable>} */
  const bin = itemTable({
    label: "Deleted items",
    load: query => api.get("bin", { query, signal: page.signal }),
    columns: [
      {
        label: "Deleted",
        cell: item => [formatDateTime(item.deleted_ms ?? 0), h("div", { class: "muted small" }, item.deleted_by)],
      },
      { label: "Kept until", cell: item => (item.expires_ms ? formatDate(item.expires_ms) : "For ever") },
      { label: "Size", numeric: true, cell: item => (item.bytes > 0 ? formatBytes(item.bytes) : "") },
      {
        label: "Actions",
        actions: true,
        cell: item =>
          h(
            "div",
            { class: "row" },
            control("Restore", restore, [item], itemName(item)),
            control("Delete for good", purge, [item], itemName(item)),
          ),
      },
    ],
    actions: listed => [
      control("Restore all listed", restoreDeleted, listed),
      control("Delete all listed", purge, listed),
    ],
    empty: emptyState({
      icon: "trash",
      title: "The bin is empty",
      text: "Deleted tracks, playlists, shows, episodes, DJs and mounts appear here.",
    }),
  });
  await bin.refresh();
  page.every(REFRESH_MS, bin.refresh);
  page.root.append(
    pageHeader("Bin", { description: "A deleted item is off the air and gives no access, but you can bring it back." }),
    card(null, bin.element),
  );
}
