// Reasons not to leave the current page, such as unsaved input or a DJ on air.

import { backgroundWork } from "../lib/background.js";
import { confirmDialog } from "../lib/dialog.js";

/** @type {Set<() => string>} */
const holds = new Set();
let isConfirmed = false;

/**
 * @param {() => string} reason
 * @param {AbortSignal} signal Removes the hold.
 */
export function addHold(reason, signal) {
  if (signal.aborted) return;
  holds.add(reason);
  signal.addEventListener("abort", () => holds.delete(reason));
}

/**
 * A sentence that says why leaving would lose something, or "".
 * @param {{unloads: boolean}} [options] Whether the browser loads another document, which ends background work too.
 */
export function holdReason({ unloads } = { unloads: false }) {
  const unsaved = document.querySelector("form[data-unsaved]") ? "You have unsaved changes." : "";
  const reasons = [...[...holds].map(reason => reason()), unsaved, unloads && backgroundWork()?.holdReason];
  return reasons.find(Boolean) || "";
}

/**
 * Resolves to whether the page may be left.
 * @param {{unloads: boolean}} [options]
 */
export async function confirmLeaving(options) {
  const text = holdReason(options);
  return !text || confirmDialog({ title: "Leave this page?", text, confirm: "Leave page" });
}

/**
 * Loads another document without asking the user again.
 * @param {string} url
 */
export function leaveFor(url) {
  isConfirmed = true;
  location.replace(url);
}

addEventListener("beforeunload", event => {
  if (!isConfirmed && holdReason({ unloads: true })) event.preventDefault();
  isConfirmed = false;
});
