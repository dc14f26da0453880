// The studio of one mount, for the first page and the mount's tab "Now playing".

import { h } from "../../lib/dom.js";
import { countdowns } from "./countdowns.js";
import { deck } from "./deck.js";
import { LiveQueue } from "./live-queue.js";
import { queueCard } from "./queue.js";

/**
 * @param {import("./mount.js").MountView} view
 * @param {import("../../lib/dom.js").Child[]} beside The cards beside the queue.
 */
export function studio(view, ...beside) {
  const queue = new LiveQueue(view);
  return h(
    "div",
    { class: "stack" },
    deck(view, queue),
    countdowns(view, queue),
    h("div", { class: "studio-columns" }, queueCard(view, queue), h("div", { class: "stack" }, ...beside)),
  );
}
