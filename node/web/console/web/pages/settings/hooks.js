// The webhooks.

import { api, apiPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState } from "../../lib/ui.js";

/** @typedef {() => Promise<void>} Refresh */

const REFRESH_MS = 10_000;
const EVENTS = new Map([
  ["source-down", "A source goes off air"],
  ["source-up", "A source goes on air"],
  ["title", "The title changes"],
  ["listener-in", "A listener connects"],
  ["listener-out", "A listener disconnects"],
  ["node-down", "A node becomes unreachable"],
  ["node-up", "A node is reachable again"],
]);

/** @param {Refresh} refresh */
async function addHook(refresh) {
  const hint = "A user name, password or query in the URL is sent, but never shown again.";
  const added = await formDialog({ title: "Add a webhook", submit: "Add webhook", onSubmit: ({ event, url }) => api.post("hooks", { event, url }) },
    field("Event", select("event", [...EVENTS])),
    field("URL", input("url", { type: "url", required: true, placeholder: "https://example.org/hook" }), { hint }));
  if (!added) return;
  toast("Added the webhook.");
  await refresh();
}

/**
 * @param {Api.HookInfo} hook
 * @param {Refresh} refresh
 */
async function deleteHook({ id, event, url }, refresh) {
  const text = `${url} will no longer receive ${event} events.`;
  if (!await confirmDialog({ title: "Delete this webhook?", text, confirm: "Delete webhook", action: () => api.delete(apiPath("hooks", id)) })) return;
  toast("Deleted the webhook.");
  await refresh();
}

/** @param {import("../../lib/page.js").Page} page */
export async function hooksTab({ signal, every }) {
  /** @type {import("../../lib/table.js").Column<Api.HookInfo>[]} */
  const columns = [
    {
      label: "Event", sort: hook => hook.event,
      cell: hook => [h("strong", {}, EVENTS.get(hook.event) ?? hook.event), h("div", { class: "mono small muted" }, hook.event)],
    },
    { label: "URL", sort: hook => hook.url, cell: hook => h("span", { class: "mono settings-value" }, hook.url) },
    {
      label: "Actions", actions: true,
      cell: hook => button("Delete", () => deleteHook(hook, refresh), { small: true, kind: "danger", icon: "trash", ariaLabel: `Delete the ${hook.event} webhook to ${hook.url}` }),
    },
  ];
  const empty = emptyState({ icon: "link", title: "No webhooks yet", text: "Add one to be notified when a source goes off air or a node becomes unreachable." });
  const hooks = table({ label: "Webhooks", columns, key: hook => hook.id, search: hook => `${hook.event} ${hook.url}`, empty });
  async function refresh() {
    hooks.update(await api.all("hooks", { signal }));
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const add = button("Add webhook", () => addHook(refresh), { kind: "primary", icon: "plus" });
  return [card({ title: "Webhooks", description: "For each event, the cluster sends a JSON object to the URL in a POST request.", actions: add }, hooks.element)];
}
