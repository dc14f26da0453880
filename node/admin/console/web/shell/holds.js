// Reasons not to leave the current page, such as unsaved input or a DJ on air.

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

/** A sentence that says why leaving would lose something, or "". */
export function holdReason() {
  const unsaved = document.querySelector("form[data-unsaved]") ? "You have unsaved changes." : "";
  return [...holds].map(reason => reason()).find(Boolean) ?? unsaved;
}

/** Resolves to whether the page may be left. */
export async function confirmLeaving() {
  const text = holdReason();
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
  if (!isConfirmed && holdReason()) event.preventDefault();
  isConfirmed = false;
});
