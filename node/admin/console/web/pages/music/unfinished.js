// The tab "Unfinished uploads": the uploads and edits that use disk space on the servers.

import { api, apiPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { formatBytes, formatDuration } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState } from "../../lib/ui.js";

const REFRESH_MS = 5000;
/** An upload counts as idle when no data has arrived for this long. */
const IDLE_S = 60;

/** @param {Api.UnfinishedInfo} item */
const stateText = item => (item.idle_s >= IDLE_S ? `idle for ${formatDuration(item.idle_s * 1000)}` : item.state);

/** @param {Api.UnfinishedInfo} item */
function discard(item) {
  const onSubmit = () => api.delete(apiPath("unfinished-uploads", item.id));
  return formDialog(
    { title: "Delete this unfinished upload?", submit: "Delete", danger: true, onSubmit },
    h("p", {}, `${item.label} must then be sent again from its start.`),
  );
}

/** @param {import("../../lib/page.js").Page} page */
export async function unfinishedTab(page) {
  const unreachable = h("p", { class: "muted" });
  const list = table({
    label: "Unfinished uploads",
    key: (/** @type {Api.UnfinishedInfo} */ item) => `${item.node} ${item.id}`,
    columns: [
      { label: "What", cell: item => item.label },
      { label: "By", cell: item => item.person },
      { label: "Server", cell: item => item.node },
      { label: "Size", numeric: true, cell: item => formatBytes(item.bytes) },
      { label: "State", cell: stateText },
      {
        label: "Actions",
        actions: true,
        cell: item =>
          button("Delete", () => discard(item).then(refresh), { small: true, ariaLabel: `Delete ${item.label}` }),
      },
    ],
    empty: emptyState({ icon: "check", title: "No unfinished uploads" }),
  });
  async function refresh() {
    const { items, unreachable_nodes: nodes } = await api.get("unfinished-uploads", { signal: page.signal });
    list.update(items);
    unreachable.textContent = nodes.length > 0 ? `No response from ${nodes.join(", ")}.` : "";
  }
  await refresh();
  page.every(REFRESH_MS, refresh);
  const description = "A server keeps an interrupted upload for a day, so that it can continue.";
  return [card({ title: "Unfinished uploads", description }, list.element, unreachable)];
}
