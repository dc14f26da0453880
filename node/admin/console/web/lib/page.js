// The contract between the shell and a page. A page is a module whose default export takes a `Page` and fills its root.

/**
 * @typedef {object} Page
 * @property {HTMLElement} root
 * @property {string[]} params The decoded path segments after the route's name.
 * @property {URLSearchParams} query
 * @property {AbortSignal} signal Aborts when the user leaves the page.
 * @property {(intervalMs: number, refresh: () => unknown, until?: AbortSignal) => void} every Repeats while the page is visible.
 * @property {() => Promise<void>} reload Renders the page again.
 * @property {(changes: Record<string, string | null | undefined>) => void} setQuery Changes only the address.
 * @property {(reason: () => string) => void} hold While the function returns text, leaving needs a confirmation.
 */

/**
 * @param {string} mount
 * @param {string} [tab]
 */
export function mountHref(mount, tab) {
  return `#/mounts/${encodeURIComponent(mount.replace(/^\//, ""))}${tab ? `/${tab}` : ""}`;
}

/**
 * A mount's name as the path of a URL.
 * @param {string} name
 */
export function urlPath(name) {
  return name.split("/").map(encodeURIComponent).join("/");
}

/**
 * A part of a page that can end before the page does.
 * @param {Page} page
 * @param {AbortSignal} until
 * @returns {Page}
 */
export const partOf = (page, until) => ({
  ...page,
  signal: AbortSignal.any([page.signal, until]),
  every: (intervalMs, refresh) => page.every(intervalMs, refresh, until),
});

/** @param {string} hash */
export function navigate(hash) {
  location.hash = hash;
}

/** Loads the current page again. */
export function reloadPage() {
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/**
 * Calls `refresh` at an interval until the signal aborts. Calls never overlap, and pause while the tab is hidden.
 * @param {number} intervalMs
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} refresh Must not reject.
 */
export function repeat(intervalMs, signal, refresh) {
  if (signal.aborted) return;
  let isRunning = false;
  const run = async () => {
    if (isRunning || document.hidden) return;
    isRunning = true;
    await refresh();
    isRunning = false;
  };
  const timer = setInterval(run, intervalMs);
  document.addEventListener("visibilitychange", run, { signal });
  signal.addEventListener("abort", () => clearInterval(timer));
}
