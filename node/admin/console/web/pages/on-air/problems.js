// The card with the station's problems. It is hidden while there are none.

import { messageView } from "../../lib/advice.js";
import { h, patch } from "../../lib/dom.js";
import { formatNumber, plural } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { card, notice } from "../../lib/ui.js";
import { isAboutMount, lacksServers } from "./servers.js";

/** Further problems are behind a disclosure, so that they do not push the studio off the screen. */
const PROBLEMS_SHOWN = 3;
/** One failed source can impair a thousand mounts. The table of mounts lists them all. */
const IMPAIRED_MOUNTS_NAMED = 20;

/** @param {Api.MountRow} mount */
function impairedNotice({ name, playing, reason }) {
  return notice(
    "warn",
    h("a", { href: mountHref(name) }, name),
    ` ${playing === "fallback" ? "plays its fallback" : "has no audio"}: ${reason}. `,
    reason.includes("relay")
      ? "Check the relay's URLs in the mount's settings. "
      : "Start its encoder, or check the encoder's connection. ",
    h("a", { href: `#/timeline?${new URLSearchParams({ mount: name })}` }, "See what happened"),
  );
}

/**
 * @param {Api.ClusterStatus} status
 * @param {Api.MountRow[]} mounts
 */
function problemNotices(status, mounts) {
  const impaired = mounts.filter(mount => mount.impaired);
  const unnamed = impaired.length - IMPAIRED_MOUNTS_NAMED;
  // While a server is missing, the card of the servers has their problems.
  const problems = status.problem_messages.filter(problem => !lacksServers(status) || isAboutMount(problem));
  return [
    ...problems.map(problem => notice("warn", messageView(problem))),
    ...impaired.slice(0, IMPAIRED_MOUNTS_NAMED).map(impairedNotice),
    ...(unnamed > 0
      ? [notice("warn", `The table below lists ${plural(unnamed, "more mount")} without a working source.`)]
      : []),
    ...status.rejected_sources.map(rejection =>
      notice("info", `${rejection} Compare the encoder's settings with the mount's page.`),
    ),
  ];
}

export function problemCard() {
  const [first, rest] = [h("div", { class: "notices" }), h("div", { class: "notices" })];
  const summary = h("summary");
  const more = h("details", {}, summary, rest);
  const element = card("Needs attention", first, more);
  /** @type {(status: Api.ClusterStatus, mounts: Api.MountRow[]) => void} */
  const update = (status, mounts) => {
    const notices = problemNotices(status, mounts);
    element.hidden = notices.length === 0;
    more.hidden = notices.length <= PROBLEMS_SHOWN;
    patch(first, notices.slice(0, PROBLEMS_SHOWN));
    patch(summary, `${formatNumber(notices.length - PROBLEMS_SHOWN)} more`);
    patch(rest, notices.slice(PROBLEMS_SHOWN));
  };
  return { element, update };
}
