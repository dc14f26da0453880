// The tab "Missing audio": the tracks and episodes whose audio no server has.

import { api } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { isOwner } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { card, emptyState } from "../../lib/ui.js";
import { ITEMS_TIMEOUT_MS, itemName } from "../parts/items.js";

/** @param {import("../../lib/page.js").Page} page */
export async function missingTab({ signal }) {
  const { items, unreachable_nodes: nodes } = await api.get("missing-audio", { signal, timeoutMs: ITEMS_TIMEOUT_MS });
  if (items.length === 0) return [card(null, emptyState({ icon: "check", title: "No audio is missing" }))];
  const list = table({
    label: "Missing audio",
    key: (/** @type {Api.ItemInfo} */ item) => item.id,
    search: itemName,
    columns: [{ label: "Item", cell: itemName }],
  });
  list.update(items);
  const backup = isOwner() ? h("a", { href: "#/servers/backups" }, "a run of the backup") : "a backup, as an owner";
  const ways = h(
    "ul",
    {},
    nodes.length > 0 && h("li", {}, `Start the unreachable servers, which may have it: ${nodes.join(", ")}.`),
    h("li", {}, "Restore these items from ", backup, "."),
    h("li", {}, "Upload the same files again."),
  );
  const description = "No reachable server has the audio of these items. To get it back:";
  return [card({ title: "Missing audio", description }, ways, list.element)];
}
