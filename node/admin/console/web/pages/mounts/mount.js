// A mount that is kept up to date, for the tabs of its page and for the first page.

import { api, mountPath } from "../../lib/api.js";
import { MOUNTS_REFRESH_MS } from "../parts/mount-table.js";

/** @typedef {Api.Mount & {playing: Api.Playing, settings: Api.MountSettings}} Mount */
/**
 * A mount that is kept up to date while its page is shown.
 * @typedef {object} MountView
 * @property {import("../../lib/page.js").Page} page
 * @property {Mount} mount
 * @property {string | null} etag
 * @property {() => Promise<void>} refresh
 * @property {(listener: (mount: Mount) => void) => void} watch Calls the listener now, and after each refresh.
 */

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string} name
 */
export async function loadView(page, name) {
  /** @type {((mount: Mount) => void)[]} */
  const listeners = [];
  // The API describes each nested message as nullable, but a node always sends a mount's state and settings.
  const read = () =>
    /** @type {Promise<{data: Mount, etag: string | null}>} */ (api.read(mountPath(name), { signal: page.signal }));
  const { data, etag } = await read();
  /** @type {MountView} */
  const view = {
    page,
    etag,
    mount: data,
    async refresh() {
      ({ data: view.mount, etag: view.etag } = await read());
      for (const listener of listeners) listener(view.mount);
    },
    watch(listener) {
      listeners.push(listener);
      listener(view.mount);
    },
  };
  page.every(MOUNTS_REFRESH_MS, view.refresh);
  return view;
}

/** @param {Mount} mount */
export function needsEncoder({ settings }) {
  return !settings.relay && !settings.transcode;
}

/**
 * The name that listeners see, or the path if the mount has no name.
 * @param {Mount} mount
 */
export function streamName({ name, settings }) {
  return settings.title || name;
}
