// The choice of the mount in the studio: a tile for each of a few mounts, or a list of many.

import { h, patch } from "../../lib/dom.js";
import { plural } from "../../lib/format.js";
import { mountPicker } from "../../lib/mount-picker.js";
import { stateBadge } from "../parts/mount-table.js";

export const TILES_MAX = 6;

/**
 * @param {Api.MountRow} row
 * @param {boolean} isChosen
 * @param {(name: string) => unknown} choose
 */
function tile({ name, stream_name, playing, impaired, listeners, title }, isChosen, choose) {
  return h(
    "button",
    {
      type: "button",
      class: "on-air-tile",
      title: name,
      "aria-pressed": String(isChosen),
      onclick: () => choose(name),
    },
    h("strong", {}, h("bdi", {}, stream_name || name)),
    " ",
    h("span", { class: "row small" }, stateBadge(playing, impaired), " ", plural(listeners, "listener")),
    " ",
    h("span", { class: "muted small" }, h("bdi", {}, (playing !== "nothing" && title) || name)),
  );
}

/** @param {(name: string) => unknown} choose */
export function switcher(choose) {
  const [tiles, list] = [
    h("div", { class: "on-air-tiles", role: "group", "aria-label": "Mount" }),
    h("div", { class: "toolbar" }),
  ];
  let listed = "";
  /** @type {(rows: Api.MountRow[], chosen: string) => void} */
  const update = (rows, chosen) => {
    const hasTiles = rows.length > 1 && rows.length <= TILES_MAX;
    patch(tiles, hasTiles && rows.map(row => tile(row, row.name === chosen, choose)));
    // Replacing the list would close it while it is open.
    const names = JSON.stringify(rows.map(row => [row.name, row.stream_name]));
    if (names !== listed) patch(list, rows.length > TILES_MAX && mountPicker(rows, chosen, choose));
    listed = names;
  };
  return { elements: [tiles, list], update };
}
