// The alerts.

import { api, apiPath } from "../../lib/api.js";
import { confirmDialog } from "../../lib/dialog.js";
import { fill, h } from "../../lib/dom.js";
import { formatDateTime, formatDuration } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState, notice } from "../../lib/ui.js";
import { CHANNELS, CONDITIONS, alertDialog, editAlertDialog } from "./alert-dialog.js";
import { REFRESH_MS, deliveryCell, testButton } from "./deliveries.js";

/** @typedef {import("./deliveries.js").Refresh} Refresh */

const DEFAULT_EVERY_S = 60;
/** Longer than a node waits for the receiver, so that the node's own explanation arrives first. */
const TEST_TIMEOUT_MS = 45_000;

/** @param {Api.AlertInfo} alert */
const receiver = ({ to, url }) => to.join(", ") || url;

/** @param {Api.AlertInfo} alert */
function coverage({ channel, conditions, mounts, delay_s, every_s }) {
  if (channel === "heartbeat") return `Every ${formatDuration((every_s ?? DEFAULT_EVERY_S) * 1000)}`;
  const limits = [
    mounts.length > 0 && `Only ${mounts.join(", ")}`,
    delay_s && `After ${formatDuration(delay_s * 1000)}`,
  ];
  return h(
    "div",
    {},
    conditions.map(condition => CONDITIONS.get(condition)?.[0] ?? condition).join("; ") || "Any trouble",
    limits.map(limit => limit && h("div", { class: "small muted settings-value" }, limit)),
  );
}

/** @param {Api.AlertInfo[]} alerts */
function currentTrouble(alerts) {
  const incidents = new Map(alerts.flatMap(alert => alert.incidents).map(({ title, since_ms }) => [title, since_ms]));
  if (incidents.size === 0) return null;
  const items = [...incidents].map(([title, since]) =>
    h("li", { class: "settings-value" }, `${title}, since ${formatDateTime(since)}`),
  );
  return notice("warn", h("strong", {}, "Current trouble"), h("ul", {}, items));
}

/** @param {Refresh} refresh */
async function addAlert(refresh) {
  if (!(await alertDialog())) return;
  toast("Added the alert. Press Test to try it.");
  await refresh();
}

/**
 * @param {Api.AlertInfo} alert
 * @param {Refresh} refresh
 */
async function deleteAlert(alert, refresh) {
  const text = `${receiver(alert)} will get nothing more from this alert.`;
  if (
    !(await confirmDialog({
      title: "Delete this alert?",
      text,
      confirm: "Delete alert",
      action: () => api.delete(apiPath("alerts", alert.id)),
    }))
  )
    return;
  toast("Deleted the alert.");
  await refresh();
}

/**
 * @param {Api.AlertInfo} alert
 * @param {Refresh} refresh
 */
async function editAlert(alert, refresh) {
  if (!(await editAlertDialog(alert))) return;
  toast("Saved the alert. Press Test to try it.");
  await refresh();
}

/** @param {import("../../lib/page.js").Page} page */
export async function alertsTab({ signal, every }) {
  /** @type {import("../../lib/table.js").Column<Api.AlertInfo>[]} */
  const columns = [
    {
      label: "Alert",
      sort: alert => alert.id,
      cell: alert => [
        h("strong", {}, CHANNELS.get(alert.channel)?.label ?? alert.channel),
        h("div", { class: "small muted settings-value" }, receiver(alert)),
      ],
    },
    { label: "When", cell: coverage },
    { label: "Last delivery", cell: alert => deliveryCell(alert.last_delivery) },
    {
      label: "Actions",
      actions: true,
      cell: alert => [
        testButton(
          `Test the alert to ${receiver(alert)}`,
          () => api.post(apiPath("alerts", alert.id, "test"), undefined, { timeoutMs: TEST_TIMEOUT_MS }),
          refresh,
        ),
        button("Edit", () => editAlert(alerts.latest(alert), refresh), {
          small: true,
          icon: "edit",
          ariaLabel: `Edit the alert to ${receiver(alert)}`,
        }),
        button("Delete", () => deleteAlert(alert, refresh), {
          small: true,
          kind: "danger",
          icon: "trash",
          ariaLabel: `Delete the alert to ${receiver(alert)}`,
        }),
      ],
    },
  ];
  const empty = emptyState({
    title: "No alerts yet",
    text: "You get no message when the station goes silent or a server fails.",
  });
  const [alerts, trouble] = [table({ label: "Alerts", columns, key: alert => alert.id, empty }), h("div")];
  async function refresh() {
    const all = await api.all("alerts", { signal });
    alerts.update(all);
    fill(trouble, currentTrouble(all));
    trouble.hidden = !trouble.hasChildNodes();
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const add = button("Add an alert", () => addAlert(refresh), { kind: "primary", icon: "plus" });
  const description = "You get one message when trouble lasts, and one when it ends.";
  const heartbeat = "If all servers fail, none can send a message. A heartbeat lets an outside monitor notice that.";
  return [
    trouble,
    card({ title: "Alerts", description, actions: add }, alerts.element, h("p", { class: "small muted" }, heartbeat)),
  ];
}
