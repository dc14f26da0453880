// The tab "Share": links for listeners, and the code that embeds the player.

import { api, mountPath } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { field, form, select } from "../../lib/form.js";
import { formatDateTime } from "../../lib/format.js";
import { urlPath } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { awaitStatus, clusterStatus } from "../../lib/status.js";
import { card, copyField, notice } from "../../lib/ui.js";
import { hasVideo } from "../parts/ffmpeg.js";

/** @typedef {import("./mount.js").Mount} Mount */

const VALID_S = [["3600", "1 hour"], ["86400", "1 day"], ["604800", "1 week"], ["2592000", "30 days"]];

/**
 * The origin for listeners. It uses HTTPS if the console does, because HTTPS sites cannot embed a plain player.
 * @param {Mount} mount
 */
function publicOrigin(mount) {
  if (location.protocol !== "https:") return new URL(mount.listen_urls[0] ?? location.href).origin;
  const url = new URL(location.origin);
  const domain = clusterStatus()?.domain;
  // A single node's name would stop working when that node dies.
  if (domain && url.hostname.endsWith(`.${domain}`)) url.hostname = domain;
  return url.origin;
}

/**
 * Quotes an attribute's value for the HTML that the user copies.
 * @param {string} text
 */
const attribute = text => `"${text.replace(/[&<>"]/g, character => `&#${character.charCodeAt(0)};`)}"`;

/**
 * @param {Mount} mount
 * @param {string} query The credentials of a signed link, or "".
 */
function cards(mount, query) {
  const origin = publicOrigin(mount);
  const link = (/** @type {string} */ suffix) => `${origin}${urlPath(mount.name)}${suffix}${query && `?${query}`}`;
  const isVideo = hasVideo(mount);
  const size = isVideo ? 'width="640" height="432" allowfullscreen style="border: 0; max-width: 100%"' : 'width="400" height="72" style="border: 0"';
  const playerUrl = `${origin}/player.html?mount=${urlPath(mount.name)}${isVideo ? "&video=1" : ""}${query && `&${query}`}`;
  const script = `<script src=${attribute(`${origin}/static/player.js`)}></script>\n`
    + `<autoradio-player mount=${attribute(mount.name)}${isVideo ? " video" : ""}${query && ` query=${attribute(query)}`}></autoradio-player>`;
  const frame = `<iframe src=${attribute(playerUrl)} title=${attribute(mount.settings.title || "Radio")} ${size}></iframe>`;
  return [
    card({ title: "Links", description: "For apps, smart speakers and directories." },
      copyField("Stream", link("")), copyField("Playlist (M3U)", link(".m3u")), copyField("HLS", link(".m3u8")), copyField("Player page", playerUrl)),
    card({ title: "Embed the player", description: "Paste one of these into your website. The player switches nodes by itself." },
      copyField("Embed code", script, { multiline: true }), copyField("For sites that allow no scripts", frame, { multiline: true })),
  ];
}

/** @param {import("./mount.js").MountView} view */
export async function shareTab({ mount, page }) {
  await awaitStatus(page.signal);
  if (!mount.settings.private) return [h("div", { class: "columns level" }, cards(mount, ""))];
  if (!canEdit(mount.name)) return [notice("info", "This mount is private. Ask an operator for a signed link.")];
  const [expiry, links] = [h("div", { "aria-live": "polite" }), h("div", { class: "columns level" })];
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ valid_s }) => {
    const { query, expires_ms } = await api.post(mountPath(mount.name, "links"), { valid_s: Number(valid_s) });
    fill(expiry, notice("ok", `The links below admit new listeners until ${formatDateTime(expires_ms)}.`));
    fill(links, cards(mount, query));
  };
  return [
    card({ title: "Signed link", description: "This mount is private, so listeners need a signed link." },
      form({ submit: "Create link", onSubmit, guard: false }, h("div", { class: "fields" }, field("Valid for", select("valid_s", VALID_S, "86400")))), expiry),
    links,
  ];
}
