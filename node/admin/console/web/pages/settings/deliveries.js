// The parts that the lists of alerts and webhooks share.

import { h } from "../../lib/dom.js";
import { formatDateTime } from "../../lib/format.js";
import { toast } from "../../lib/toast.js";
import { badge, button } from "../../lib/ui.js";

/** @typedef {() => Promise<void>} Refresh */

export const REFRESH_MS = 5_000;

/** @param {Api.DeliveryInfo | null | undefined} delivery */
export function deliveryCell(delivery) {
  if (!delivery) return h("span", { class: "muted" }, "Nothing sent yet");
  const { error, node, time_ms } = delivery;
  return h(
    "div",
    {},
    error ? badge("Failed", "bad") : badge("Delivered", "ok"),
    error && h("div", { class: "small settings-value" }, error),
    h("div", { class: "small muted" }, `${formatDateTime(time_ms)}, from ${node}`),
  );
}

/**
 * @param {string} ariaLabel
 * @param {() => Promise<{last_delivery?: Api.DeliveryInfo | null}>} send
 * @param {Refresh} refresh
 */
export function testButton(ariaLabel, send, refresh) {
  return button(
    "Test",
    async () => {
      const error = (await send()).last_delivery?.error;
      await refresh();
      if (error) throw new Error(`The test was not delivered: ${error}. Check the address and the credentials.`);
      toast("The test was delivered.");
    },
    { small: true, icon: "play", ariaLabel },
  );
}
