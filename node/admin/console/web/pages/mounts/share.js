// The tab "Share": links for listeners, and the code that embeds the player and the schedule.

import { api, mountPath } from "../../lib/api.js";
import { confirmDialog } from "../../lib/dialog.js";
import { fill, h } from "../../lib/dom.js";
import { field, form, select } from "../../lib/form.js";
import { formatDateTime } from "../../lib/format.js";
import { urlPath } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { awaitStatus } from "../../lib/status.js";
import { button, card, copyField, notice } from "../../lib/ui.js";
import { hasVideo } from "../parts/ffmpeg.js";
import { publicOrigin } from "../parts/public-origin.js";
import { streamName } from "./mount.js";

/** @typedef {import("./mount.js").Mount} Mount */

const VALID_S = [
  ["3600", "1 hour"],
  ["86400", "1 day"],
  ["604800", "1 week"],
  ["2592000", "30 days"],
];

/**
 * Quotes an attribute's value for the HTML that the user copies.
 * @param {string} text
 */
const attribute = text => `"${text.replace(/[&<>"]/g, character => `&#${character.charCodeAt(0)};`)}"`;

/** A frame shrinks to the width of a phone. @type {(url: string, title: string, size: string) => string} */
const frame = (url, title, size) =>
  `<iframe src=${attribute(url)} title=${attribute(title)} ${size} style="border: 0; max-width: 100%"></iframe>`;

/**
 * @param {Mount} mount
 * @param {string} query The credentials of a signed link, or "".
 */
function cards(mount, query) {
  const origin = publicOrigin(mount);
  const link = (/** @type {string} */ suffix) => `${origin}${urlPath(mount.name)}${suffix}${query && `?${query}`}`;
  const isVideo = hasVideo(mount);
  const size = isVideo ? 'width="640" height="456" allowfullscreen' : 'width="400" height="96"';
  const playerUrl = `${origin}/player.html?mount=${urlPath(mount.name)}${isVideo ? "&video=1" : ""}${query && `&${query}`}`;
  const script =
    `<script src=${attribute(`${origin}/static/player.js`)}></script>\n` +
    `<autoradio-player mount=${attribute(mount.name)}${isVideo ? " video" : ""}${query && ` query=${attribute(query)}`}></autoradio-player>`;
  return [
    card(
      { title: "Links", description: "For apps, smart speakers and directories." },
      copyField("Listening address", link("")),
      copyField("Playlist (M3U)", link(".m3u")),
      copyField("HLS", link(".m3u8")),
      copyField("Player page", playerUrl),
    ),
    card(
      {
        title: "Embed the player",
        description: "Paste one of these into your website. The player switches servers by itself.",
      },
      copyField("Embed code", script, { multiline: true }),
      copyField("For sites that allow no scripts", frame(playerUrl, mount.settings.title || "Radio", size), {
        multiline: true,
      }),
    ),
  ];
}

/** @param {Mount} mount */
const isUnlisted = ({ settings }) =>
  settings.hidden || settings.private || settings.require_account || settings.auth_url;

/** @param {Mount} mount */
function pageCard(mount) {
  if (isUnlisted(mount)) return null;
  const url = `${publicOrigin(mount)}/?station=${urlPath(mount.name)}`;
  const actions = h("a", { href: url, target: "_blank", class: "small" }, "Open the page");
  const description = "It shows only this mount, with the name, logo and colour from the Settings tab.";
  return card({ title: "Own public page", description, actions }, copyField("Address of the page", url));
}

/** @param {Mount} mount */
function scheduleCard(mount) {
  const { title, transcode } = mount.settings;
  if (transcode) return null;
  if (isUnlisted(mount))
    return card(
      "Schedule",
      h(
        "p",
        { class: "muted" },
        "The shows of hidden and private mounts stay private, so this mount has no public schedule.",
      ),
    );
  const url = (/** @type {string} */ type) =>
    `${publicOrigin(mount)}/api/schedule.${type}?${new URLSearchParams({ mount: mount.name })}`;
  return card(
    { title: "Schedule", description: "The week's shows, in each listener's time zone." },
    copyField("Calendar (iCalendar)", url("ics")),
    copyField(
      "Schedule for your website",
      frame(url("html"), title ? `Schedule of ${title}` : "Schedule", 'width="640" height="480"'),
      { multiline: true },
    ),
  );
}

/** @param {import("./mount.js").MountView} view */
function membersCard({ mount, page }) {
  const makePrivate = async () => {
    const text =
      "Listeners without a signed link are disconnected, the links and players on this page stop working, and the mount leaves the public page. To undo this, turn off “Members only” on the Settings tab.";
    const action = () => api.patch(mountPath(mount.name), { settings: { private: true } });
    if (await confirmDialog({ title: `Make ${streamName(mount)} private?`, text, confirm: "Make private", action }))
      await page.reload();
  };
  return card(
    { title: "Links for members", description: "For a mount that is not for the general public." },
    h(
      "p",
      {},
      "To admit only members or subscribers, make the mount private. Listeners then need a signed link, which you create on this tab. " +
        "Each link expires after the time that you choose.",
    ),
    canEdit(mount.name) && h("div", {}, button("Make this mount private", makePrivate, { icon: "key" })),
  );
}

/** @param {import("./mount.js").MountView} view */
export async function shareTab(view) {
  const { mount, page } = view;
  await awaitStatus(page.signal);
  if (!mount.settings.private)
    return [
      pageCard(mount),
      h("div", { class: "columns level" }, cards(mount, ""), scheduleCard(mount), membersCard(view)),
    ];
  if (!canEdit(mount.name)) return [notice("info", "This mount is private. Ask an operator for a signed link.")];
  const [expiry, links] = [h("div", { "aria-live": "polite" }), h("div", { class: "columns level" })];
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ valid_s }) => {
    const { query, expires_ms } = await api.post(mountPath(mount.name, "links"), { valid_s: Number(valid_s) });
    fill(expiry, notice("ok", `The links below admit new listeners until ${formatDateTime(expires_ms)}.`));
    fill(links, cards(mount, query));
  };
  return [
    card(
      { title: "Signed link", description: "This mount is private, so listeners need a signed link." },
      form(
        { submit: "Create link", onSubmit, guard: false },
        h("div", { class: "fields" }, field("Valid for", select("valid_s", VALID_S, "86400"))),
      ),
      expiry,
    ),
    links,
  ];
}
