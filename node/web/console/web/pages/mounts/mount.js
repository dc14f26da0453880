// The types that the tabs of a mount's page share.

/**
 * @typedef {object} Playing
 * @property {string} kind
 * @property {string} name
 * @property {number | null} for_s
 * @property {string} reason
 * @property {string} detail
 * @property {boolean} impaired
 * @property {string[]} waiting_sources
 */
/**
 * @typedef {object} Mount
 * @property {string} name
 * @property {string} username
 * @property {string} origin
 * @property {string} codec
 * @property {number} bitrate_bits_per_s
 * @property {number} listeners
 * @property {string} title
 * @property {string} source
 * @property {string} user_agent
 * @property {Record<string, any>} settings
 * @property {string[]} followers
 * @property {string[]} listen_urls One with the cluster's domain, or else one per node.
 * @property {string[]} [rtmp_urls]
 * @property {string[]} [warnings]
 * @property {string} node_url
 * @property {Playing} playing
 */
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
