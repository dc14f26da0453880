// The card with the station's problems. It is hidden while there are none.

import { messageView } from "../../lib/advice.js";
import { api, mountPath } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatNumber, plural } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { button, card, notice } from "../../lib/ui.js";
import { withStorage } from "../../shell/theme.js";
import { isAboutMount, lacksServers } from "./servers.js";

/** Further problems are behind a disclosure, so that they do not push the studio off the screen. */
const PROBLEMS_SHOWN = 3;
/** One failed source can impair a thousand mounts. The table of mounts lists them all. */
const IMPAIRED_MOUNTS_NAMED = 20;
const DISMISSED_KEY = "autoradio-dismissed-download-";

/**
 * @param {string} what
 * @param {() => unknown} dismiss
 */
const dismissButton = (what, dismiss) => button("Dismiss", dismiss, { small: true, ariaLabel: `Dismiss: ${what}` });

/**
 * @param {Api.MountRow} mount
 * @param {() => Promise<void>} refresh
 */
function impairedNotice({ name, playing, reason, impaired }, refresh) {
  const dismiss = () => api.delete(mountPath(name, "lost-source")).then(refresh);
  return notice(
    "warn",
    h("a", { href: mountHref(name) }, name),
    ` ${playing === "fallback" ? "plays its fallback" : "has no audio"}: ${reason}. `,
    reason.includes("relay")
      ? "Check the relay's URLs in the mount's settings. "
      : "Start its encoder, or check the encoder's connection. ",
    h("a", { href: `#/timeline?${new URLSearchParams({ mount: name })}` }, "See what happened"),
    !impaired && canEdit(name) && [" ", dismissButton(name, dismiss)],
  );
}

/**
 * A failure that was dismissed is shown again once a new file has arrived in between.
 * @param {Api.DownloadInfo} download
 * @param {() => Promise<void>} refresh
 */
function downloadNotices({ id, error, settings, state, fetched_ms: fetchedMs }, refresh) {
  const [key, path] = [DISMISSED_KEY + id, settings?.path ?? id];
  if (!error || withStorage(storage => storage.getItem(key)) === String(fetchedMs)) return [];
  const dismiss = () => {
    withStorage(storage => storage.setItem(key, String(fetchedMs)));
    return refresh();
  };
  const link = h("a", { href: "#/music/downloads" }, path);
  const effect = state === "fresh" ? "Its old file will air again" : "It has no file that may air";
  return [notice("warn", link, ` cannot be downloaded: ${error}. ${effect}. `, dismissButton(path, dismiss))];
}

/**
 * @param {Api.ClusterStatus} status
 * @param {Api.MountRow[]} mounts
 * @param {Api.DownloadInfo[]} downloads
 * @param {() => Promise<void>} refresh
 */
function problemNotices(status, mounts, downloads, refresh) {
  const impaired = mounts
    .filter(mount => mount.impaired || mount.lost_source_ms)
    .toSorted((a, b) => Number(b.playing === "nothing") - Number(a.playing === "nothing"));
  const unnamed = impaired.length - IMPAIRED_MOUNTS_NAMED;
  // While a server is missing, the card of the servers has their problems.
  const problems = status.problem_messages.filter(problem => !lacksServers(status) || isAboutMount(problem));
  return [
    ...problems.map(problem => notice("warn", messageView(problem))),
    ...impaired.slice(0, IMPAIRED_MOUNTS_NAMED).map(mount => impairedNotice(mount, refresh)),
    ...(unnamed > 0
      ? [notice("warn", `The table below lists ${plural(unnamed, "more mount")} without a working source.`)]
      : []),
    ...downloads.flatMap(download => downloadNotices(download, refresh)),
    ...status.rejected_sources.map(rejection =>
      notice("info", `${rejection} Compare the encoder's settings with the mount's page.`),
    ),
  ];
}

/** @param {() => Promise<void>} refresh Loads the mounts again, and updates the card. */
export function problemCard(refresh) {
  const [first, rest] = [h("div", { class: "notices" }), h("div", { class: "notices" })];
  const summary = h("summary");
  const more = h("details", {}, summary, rest);
  const element = card("Needs attention", first, more);
  /** @type {(status: Api.ClusterStatus, mounts: Api.MountRow[], downloads: Api.DownloadInfo[]) => void} */
  const update = (status, mounts, downloads) => {
    const notices = problemNotices(status, mounts, downloads, refresh);
    element.hidden = notices.length === 0;
    more.hidden = notices.length <= PROBLEMS_SHOWN;
    patch(first, notices.slice(0, PROBLEMS_SHOWN));
    patch(summary, `${formatNumber(notices.length - PROBLEMS_SHOWN)} more`);
    patch(rest, notices.slice(PROBLEMS_SHOWN));
  };
  return { element, update };
}
