// Work that continues while the user opens other pages, such as an upload.

/**
 * @typedef {object} BackgroundWork
 * @property {string} holdReason Why closing the console would lose something.
 * @property {{text: string, href: string} | null} progress For the banner. Null while the page itself shows it.
 */

/** @type {BackgroundWork | null} */
let current = null;

/** Fires `change` when the work starts, advances or ends. */
export const backgroundEvents = new EventTarget();

export const backgroundWork = () => current;

/** @param {BackgroundWork | null} work */
export function setBackgroundWork(work) {
  current = work;
  backgroundEvents.dispatchEvent(new Event("change"));
}
