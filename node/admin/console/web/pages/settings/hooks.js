// The webhooks.

import { api, apiPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState } from "../../lib/ui.js";
import { REFRESH_MS, deliveryCell, testButton } from "./deliveries.js";

/** @typedef {import("./deliveries.js").Refresh} Refresh */

const METHODS = [
  ["", "Automatic"],
  ["post", "POST, with the event as JSON"],
  ["get", "GET"],
];
const EVENTS = new Map([
  ["source-down", "A source goes off air"],
  ["source-up", "A source goes on air"],
  ["title", "The title changes"],
  ["listener-in", "A listener connects"],
  ["listener-out", "A listener disconnects"],
  ["node-down", "A server becomes unreachable"],
  ["node-up", "A server is reachable again"],
]);

/** @param {string} event */
const eventText = event => EVENTS.get(event) ?? event;

/** @param {Refresh} refresh */
async function addHook(refresh) {
  const hint =
    "For a directory such as TuneIn, use {artist}, {title} and {album} as placeholders. Passwords and keys in the URL are never shown again.";
  const mounts = [["", "All mounts"], ...(await api.all("mounts")).map(mountChoice)];
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ event, url, method, mount }) =>
    api.post("hooks", { event, url, method: method || null, mount: mount || null });
  const added = await formDialog(
    { title: "Add a webhook", submit: "Add webhook", onSubmit },
    field("Event", select("event", [...EVENTS])),
    field("URL", input("url", { type: "url", required: true, placeholder: "https://example.org/hook" }), { hint }),
    field("Mount", select("mount", mounts)),
    field("Method", select("method", METHODS), {
      hint: "Automatic is GET for a URL with placeholders, and otherwise POST.",
    }),
  );
  if (!added) return;
  toast("Added the webhook.");
  await refresh();
}

/**
 * @param {Api.HookInfo} hook
 * @param {Refresh} refresh
 */
async function deleteHook({ id, event, url }, refresh) {
  const text = `${url} will no longer be called for the event “${eventText(event)}”.`;
  if (
    !(await confirmDialog({
      title: "Delete this webhook?",
      text,
      confirm: "Delete webhook",
      action: () => api.delete(apiPath("hooks", id)),
    }))
  )
    return;
  toast("Deleted the webhook.");
  await refresh();
}

/** @param {import("../../lib/page.js").Page} page */
export async function hooksTab({ signal, every }) {
  /** @type {import("../../lib/table.js").Column<Api.HookInfo>[]} */
  const columns = [
    {
      label: "Event",
      sort: hook => hook.event,
      cell: hook => [
        h("strong", {}, eventText(hook.event)),
        h(
          "div",
          { class: "small muted settings-value" },
          [hook.mount, hook.method.toUpperCase()].filter(Boolean).join(" · "),
        ),
      ],
    },
    { label: "URL", sort: hook => hook.url, cell: hook => h("span", { class: "mono settings-value" }, hook.url) },
    { label: "Last delivery", cell: hook => deliveryCell(hook.last_delivery) },
    {
      label: "Actions",
      actions: true,
      cell: hook => [
        testButton(
          `Test the webhook “${eventText(hook.event)}” to ${hook.url}`,
          () => api.post(apiPath("hooks", hook.id, "test")),
          refresh,
        ),
        button("Delete", () => deleteHook(hook, refresh), {
          small: true,
          kind: "danger",
          icon: "trash",
          ariaLabel: `Delete the webhook “${eventText(hook.event)}” to ${hook.url}`,
        }),
      ],
    },
  ];
  const empty = emptyState({
    icon: "link",
    title: "No webhooks yet",
    text: "Add one to pass titles or other events to a directory or to your own program.",
  });
  const hooks = table({
    label: "Webhooks",
    columns,
    key: hook => hook.id,
    search: hook => `${eventText(hook.event)} ${hook.url}`,
    empty,
  });
  async function refresh() {
    hooks.update(await api.all("hooks", { signal }));
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const add = button("Add webhook", () => addHook(refresh), { kind: "primary", icon: "plus" });
  return [
    card(
      {
        title: "Webhooks",
        description:
          "Webhooks are for programs, and report every event at once. To tell people about trouble, use an alert.",
        actions: add,
      },
      hooks.element,
    ),
  ];
}
