// The banner above every page. It says when the console is cut off, why changes must wait, and what is uploading.

import { errorText } from "../lib/api.js";
import { backgroundEvents, backgroundWork } from "../lib/background.js";
import { connectionEvents, isHomeNode, isReachable, nodeBase, otherNodes } from "../lib/connection.js";
import { h, patch } from "../lib/dom.js";
import { manualLink } from "../lib/manual.js";
import { clusterStatus, onStatus, statusFailure } from "../lib/status.js";
import { notice } from "../lib/ui.js";

const LINKED_NODES_MAX = 3;
const events = new EventTarget();
/** The errors of the current page's live updates. @type {Map<object, unknown>} */
const refreshFailures = new Map();

/**
 * @param {object} source
 * @param {unknown} error Undefined once the source works again.
 */
export function reportRefresh(source, error) {
  if (error === undefined) refreshFailures.delete(source);
  else refreshFailures.set(source, error);
  events.dispatchEvent(new Event("change"));
}

function connectionNotice() {
  if (!isReachable()) {
    // After a long sleep, the ticket has expired, and the other nodes need a new login.
    const others = otherNodes()
      .slice(0, LINKED_NODES_MAX)
      .map(origin => new URL("/admin/", origin));
    return notice(
      "bad",
      h("strong", {}, "The console cannot reach any server. "),
      "This page shows the last known state, and reconnects by itself. Check your network connection",
      others.map((url, index) => [index === 0 ? ", or log in at " : ", ", h("a", { href: url.href }, url.host)]),
      ".",
    );
  }
  const failure = [...refreshFailures.values()][0] ?? statusFailure();
  if (failure) return notice("warn", h("strong", {}, "This page may be out of date. "), errorText(failure));
  return (
    !isHomeNode() &&
    notice(
      "info",
      h("strong", {}, `${location.host} stopped responding. `),
      `The console now uses ${new URL(nodeBase()).host}, and you can carry on.`,
    )
  );
}

function majorityNotice() {
  const status = clusterStatus();
  if (!status || status.quorum || !isReachable()) return null;
  const needed = Math.floor(status.voters / 2) + 1;
  const unreachable = status.nodes.filter(node => node.state === "silent").map(node => node.name);
  return notice(
    "warn",
    h("strong", {}, "Changes must wait: too few servers are running. "),
    `A change needs ${needed} of the ${status.voters} servers that save changes. `,
    unreachable.length > 0 && `Start or reconnect ${unreachable.join(", ")}. `,
    "The station stays on air, and you can still read every page. ",
    manualLink("operating/failover.md#without-a-majority", "Read what still works"),
    unreachable.length > 0 && [
      " · ",
      manualLink("operating/backup.md#recover-from-a-lost-majority", "If a server is gone for good"),
    ],
  );
}

function backgroundNotice() {
  const progress = backgroundWork()?.progress;
  return progress && notice("info", progress.text, " ", h("a", { href: progress.href }, "Show the progress"));
}

/** @param {AbortSignal} signal */
export function banner(signal) {
  const slots = [h("div"), h("div"), h("div", { "aria-live": "off" })];
  // The first two texts contain no changing figures, so screen readers speak each of them once.
  const draw = () => {
    patch(slots[0], connectionNotice());
    patch(slots[1], majorityNotice());
    patch(slots[2], backgroundNotice());
  };
  onStatus(signal, draw);
  for (const source of [connectionEvents, backgroundEvents, events])
    source.addEventListener("change", draw, { signal });
  return h("div", { class: "banner", "aria-live": "polite" }, slots);
}
