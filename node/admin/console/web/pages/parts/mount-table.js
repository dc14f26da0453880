// The live table of mounts, and the words for what a mount plays.

import { h } from "../../lib/dom.js";
import { formatBitrate, formatNumber } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { canCreateMounts } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, emptyState, linkButton } from "../../lib/ui.js";

export const MOUNTS_REFRESH_MS = 3000;

/**
 * @param {string} kind
 * @param {boolean} isImpaired
 */
export function stateBadge(kind, isImpaired) {
  if (kind === "fallback") return badge("Fallback", "warn");
  if (kind === "nothing") return isImpaired ? badge("No audio", "bad") : badge("Off air");
  return badge("On air", "ok");
}

/**
 * Names the source of a mount's audio.
 * @param {string} kind
 * @param {string} name
 */
export function sourceText(kind, name) {
  const fallback = `Fallback: ${name.replace(/^file:/, "")}`;
  return (
    {
      source: "Encoder",
      dj: `DJ ${name}`,
      relay: "Relay",
      playout: "Playlists",
      fallback,
      transcoder: `Transcoded from ${name}`,
    }[kind] ?? ""
  );
}

/**
 * Shortens a description such as "mp3 44100 Hz stereo 128 kbit/s" to the codec and the bit rate.
 * @param {{codec: string, bitrate_bits_per_s: number}} mount
 */
function shortFormat({ codec, bitrate_bits_per_s }) {
  const bitrate = /\d+ kbit\/s/.exec(codec)?.[0] ?? (bitrate_bits_per_s ? formatBitrate(bitrate_bits_per_s) : "");
  return [codec.replace(/ \d+ Hz.*/, ""), bitrate].filter(Boolean).join(" ");
}

export function newMountButton() {
  return canCreateMounts() && linkButton("New mount", "#/new-mount", { kind: "primary", icon: "plus" });
}

/**
 * @param {import("../../lib/dom.js").Child} first
 * @param {string} second
 */
const twoLines = (first, second) => [h("div", {}, first), second && h("div", { class: "muted small" }, second)];

/** Mounts with a problem come first, and idle mounts last. @param {Api.MountRow} row */
const rank = row => (row.impaired ? 0 : row.playing === "nothing" ? 2 : 1);

/** @param {number} pageSize */
export function mountTable(pageSize) {
  const mounts = table({
    label: "Mounts",
    pageSize,
    key: (/** @type {Api.MountRow} */ row) => row.name,
    search: row => `${row.name} ${row.stream_name} ${row.title} ${row.playing_name}`,
    columns: [
      {
        label: "Mount",
        sort: row => row.stream_name || row.name,
        cell: row =>
          twoLines(h("a", { href: mountHref(row.name) }, row.stream_name || row.name), row.stream_name && row.name),
      },
      { label: "State", sort: rank, cell: row => stateBadge(row.playing, row.impaired) },
      {
        label: "Now playing",
        wide: true,
        cell: row =>
          row.playing === "nothing"
            ? h(
                "span",
                { class: "muted" },
                row.reason.replace(/^./, first => first.toUpperCase()),
              )
            : twoLines(row.title || h("span", { class: "muted" }, "No title"), shortFormat(row)),
      },
      {
        label: "From",
        cell: row =>
          row.playing !== "nothing" &&
          twoLines(sourceText(row.playing, row.playing_name), row.origin && `at ${row.origin}`),
      },
      { label: "Listeners", numeric: true, sort: row => row.listeners, cell: row => formatNumber(row.listeners) },
    ],
    empty: emptyState({
      icon: "radio",
      title: "No mounts yet",
      text: canCreateMounts()
        ? "A mount is one address that listeners tune in to, such as /live.mp3. Create one to get the settings for your encoder."
        : "A mount is one address that listeners tune in to, such as /live.mp3. Ask an owner or an operator to create one.",
      action: canCreateMounts() && linkButton("Create the first mount", "#/new-mount", { kind: "primary" }),
    }),
  });
  // The order ignores listener counts, so that rows do not move under the pointer.
  return {
    element: mounts.element,
    update: (/** @type {Api.MountRow[]} */ rows) => mounts.update(rows.toSorted((a, b) => rank(a) - rank(b))),
  };
}
