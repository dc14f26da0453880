// The items of the bin or of a backup: a list that the server searches, and the dialog that restores some of them.

import { formDialog, showDialog } from "../../lib/dialog.js";
import { h, patch, setText } from "../../lib/dom.js";
import { formatNumber, plural } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { emptyState, showError } from "../../lib/ui.js";

/** @typedef {import("../../lib/dom.js").Child} Child */

/** A request may have to read a whole backup. */
export const ITEMS_TIMEOUT_MS = 60_000;
const LISTED_MAX = 1000;
const NAMED_MAX = 20;
const SEARCH_DELAY_MS = 400;
/** @type {Record<string, string>} */
const KINDS = { dj: "DJ", dns: "DNS name", "api-token": "API token" };

/** @param {Api.ItemInfo} item */
const kindOf = ({ kind, is_earlier_version }) =>
  is_earlier_version ? "Earlier version" : (KINDS[kind] ?? kind[0].toUpperCase() + kind.slice(1));

/** @param {Api.ItemInfo} item */
export const itemName = item => `${kindOf(item)} ${item.name}${item.mount && ` on ${item.mount}`}`;

/**
 * Names the first items, each with its notes.
 * @param {Api.ItemInfo[]} items
 */
export function itemNames(items) {
  return h(
    "ul",
    {},
    items.slice(0, NAMED_MAX).map(item => h("li", {}, [itemName(item), ...item.notes].join(": "))),
    items.length > NAMED_MAX && h("li", {}, `and ${formatNumber(items.length - NAMED_MAX)} more`),
  );
}

/**
 * @param {object} options
 * @param {string} options.label
 * @param {(query: {q: string, limit: number}) => Promise<{items: Api.ItemInfo[], total: number}>} options.load
 * @param {import("../../lib/table.js").Column<Api.ItemInfo>[]} options.columns
 * @param {(listed: Api.ItemInfo[]) => Child} options.actions Buttons for all listed items.
 * @param {Child} options.empty
 */
export function itemTable({ label, load, columns, actions, empty }) {
  let [requests, timer] = [0, 0];
  const search = h("input", {
    type: "search",
    placeholder: "Search",
    class: "table-search",
    "aria-label": "Search items",
  });
  const [nothing, buttons, rest] = [h("div"), h("div", { class: "row" }), h("p", { class: "muted small" })];
  /** @param {Api.ItemInfo} item */
  const name = item => [item.name, h("div", { class: "muted small" }, kindOf(item), item.mount && ` on ${item.mount}`)];
  const list = table({
    label,
    empty: nothing,
    key: (/** @type {Api.ItemInfo} */ item) => item.id,
    columns: [{ label: "Item", wide: true, cell: name }, ...columns],
  });
  /** @type {Api.ItemInfo[]} */
  const listed = [];
  async function refresh() {
    const [request, q] = [++requests, search.value.trim()];
    const { items, total } = await load({ q, limit: LISTED_MAX });
    if (request !== requests) return;
    // A button that stays on the page keeps its first handler, so the array keeps its identity.
    listed.splice(0, listed.length, ...items);
    patch(nothing, q ? emptyState({ icon: "search", title: "Nothing matches", text: "Try a shorter search." }) : empty);
    list.update(items);
    patch(buttons, items.length > 0 && actions(listed));
    const part = `${formatNumber(items.length)} of ${formatNumber(total)} items are listed. Search to find the others.`;
    setText(rest, total > items.length ? part : "");
    search.hidden = total === 0 && !search.value && document.activeElement !== search;
  }
  search.addEventListener("input", () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => refresh().catch(showError), SEARCH_DELAY_MS);
  });
  return {
    element: h("div", { class: "stack" }, h("div", { class: "row" }, search, buttons), list.element, rest),
    refresh,
  };
}

/** @param {Api.ItemInfo[]} items */
function byResult(items) {
  return {
    restored: items.filter(item => item.state === "restored"),
    others: items.filter(item => item.state === "skipped" || item.state === "failed"),
  };
}

/**
 * Shows what would come back, and restores it if the user agrees.
 * @param {Api.ItemInfo[]} chosen
 * @param {(choice: {items: string[], dry_run: boolean}) => Promise<Api.ItemsReply>} send
 */
export async function restoreItems(chosen, send) {
  const items = chosen.map(item => item.id);
  const plan = byResult((await send({ items, dry_run: true })).items);
  const skipped = plan.others.length > 0 && [h("p", {}, "These cannot come back:"), itemNames(plan.others)];
  if (plan.restored.length === 0) return showDialog("Nothing to restore", skipped || "The station has all of these.");
  const reply = await formDialog(
    {
      title: `Restore ${plural(plan.restored.length, "item")}?`,
      submit: "Restore",
      onSubmit: () => send({ items, dry_run: false }),
    },
    itemNames(plan.restored),
    skipped,
  );
  if (!reply) return;
  const { restored, others } = byResult(reply.items);
  toast(`Restored ${plural(restored.length, "item")}.`);
  if (others.length > plan.others.length) await showDialog("Some items were not restored", itemNames(others));
}
