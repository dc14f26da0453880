// The types that the tabs of a mount's page share.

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

/** @param {Mount} mount */
export function needsEncoder({ settings }) {
  return !settings.relay && !settings.transcode;
}

/**
 * The name that listeners see, or the path if the stream has no name.
 * @param {Mount} mount
 */
export function streamName({ name, settings }) {
  return settings.title || name;
}
