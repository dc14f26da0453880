// The proof of play: when a mount's inserts aired, who heard them, and which airings were missed.

import { api, errorText, mountPath } from "../../lib/api.js";
import { showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, select } from "../../lib/form.js";
import { formatDate, formatDuration, formatNumber, formatSeconds, plural } from "../../lib/format.js";
import { noMounts } from "../../lib/mount-picker.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, button, card, emptyState, stat } from "../../lib/ui.js";
import { audioPlayer } from "../episodes/audio.js";
import { filtered, incomplete } from "./filters.js";

/** The largest page of the API. */
const AIRINGS_MAX = 1000;
/** A node gives up on a report after 55 s. */
const TIMEOUT_MS = 60_000;
/** @type {Record<string, [string, import("../../lib/ui.js").Tone]>} */
const STATES = { aired: ["Aired", "ok"], cut: ["Cut short", "warn"], missed: ["Missed", "bad"] };

/** @param {number} ms */
const timeText = ms => `${formatDate(ms)}, ${formatSeconds(ms)}`;
/** @param {string | false} text */
const detail = text => text && h("div", { class: "muted small" }, text);

/**
 * @param {string} mount
 * @param {Api.SpotAiring} airing
 */
async function listen(mount, { recording, title, time_ms }) {
  const parameters = new URL(recording, location.href).searchParams;
  const range = { from_ms: Number(parameters.get("from_ms")), until_ms: Number(parameters.get("until_ms")) };
  const path = mountPath(mount, "recordings", "audio");
  const player = audioPlayer(path, { label: "Recording", autoplay: true, range });
  const download = button("Download", () => api.download(path, { query: range }), { icon: "download" });
  await showDialog(title, h("p", {}, `As recorded on ${timeText(time_ms)}.`), player.element, h("div", {}, download));
  player.close();
}

/** @param {Api.SpotInfo[]} spots */
function totalsView(spots) {
  /** @type {["aired" | "cut" | "missed" | "listeners", string][]} */
  const figures = [
    ["aired", "Aired"],
    ["cut", "Cut short"],
    ["missed", "Missed"],
    ["listeners", "Times heard"],
  ];
  /** @type {import("../../lib/table.js").Column<Api.SpotInfo>[]} */
  const columns = [
    {
      label: "Spot",
      wide: true,
      sort: spot => spot.title,
      cell: spot => (spot.track || spot.title ? h("strong", {}, spot.title || "Untitled") : "Missed airings"),
    },
    { label: "Playlist", sort: spot => spot.playlist, cell: spot => spot.playlist },
  ];
  for (const [name, label] of figures)
    columns.push({ label, numeric: true, sort: spot => spot[name], cell: spot => formatNumber(spot[name]) });
  const list = table({ label: "Totals", pageSize: 20, key: spot => spots.indexOf(spot), columns });
  list.update(spots);
  const sums = figures.map(([name, label]) => stat(label, formatNumber(spots.reduce((sum, it) => sum + it[name], 0))));
  const description = "“Times heard” adds up the listeners of each airing.";
  return [h("div", { class: "stats" }, sums), card({ title: "Totals", description }, list.element)];
}

/**
 * @param {string} mount
 * @param {Api.SpotAiring[]} airings
 */
function airingsTable(mount, airings) {
  /** @type {import("../../lib/table.js").Column<Api.SpotAiring>[]} */
  const columns = [
    {
      label: "Time",
      sort: airing => airing.time_ms,
      cell: ({ time_ms, due_ms }) => [
        timeText(time_ms),
        detail(due_ms !== null && Math.abs(time_ms - due_ms) >= 1000 && `due at ${formatSeconds(due_ms)}`),
      ],
    },
    {
      label: "Spot",
      wide: true,
      cell: ({ title, playlist, clock }) => [
        h("strong", {}, title || playlist),
        detail([title && playlist, clock && `step of ${clock}`].filter(Boolean).join(", ")),
      ],
    },
    {
      label: "Result",
      cell: ({ state, reason }) => [badge(...(STATES[state] ?? [state])), detail(reason && errorText(reason))],
    },
    { label: "Length", numeric: true, cell: airing => airing.length_ms > 0 && formatDuration(airing.length_ms) },
    {
      label: "Listeners",
      numeric: true,
      sort: airing => airing.listeners ?? 0,
      cell: airing => (airing.listeners === null ? "–" : formatNumber(airing.listeners)),
    },
  ];
  if (canEdit(mount) && airings.some(airing => airing.recording))
    columns.push({
      label: "Recording",
      actions: true,
      cell: airing =>
        airing.recording &&
        button("Listen", () => listen(mount, airing), {
          small: true,
          icon: "play",
          ariaLabel: `Listen to the recording of ${timeText(airing.time_ms)}`,
        }),
    });
  const list = table({
    label: "Airings",
    columns,
    key: airing => airings.indexOf(airing),
    empty: emptyState({
      icon: "disc",
      title: "No such airings in this period",
      text: "This report lists the playlists of inserts, such as jingles, spots and news.",
    }),
  });
  list.update(airings);
  return list.element;
}

/**
 * A list that starts with "all". Its other choices come from the reports, so they include deleted playlists and tracks.
 * @param {string} name
 * @param {string} all
 * @param {string | null} selected
 */
function growingChoice(name, all, selected) {
  const control = select(name, [["", all], ...(selected ? [selected] : [])], selected);
  /** @type {(value: string, label: string) => void} */
  const offer = (value, label) => {
    if (!value) return;
    const known = [...control.options].find(option => option.value === value);
    if (known) known.text = label;
    else control.add(new Option(label, value));
  };
  return { control, offer };
}

/** @param {import("./filters.js").Context} context */
export async function spotsView(context) {
  const mount = context.query.get("mount") || context.mounts[0]?.name;
  if (!mount) return noMounts("This report lists each airing of a mount's jingles, spots and news.");
  const playlist = growingChoice("playlist", "All inserts", context.query.get("playlist"));
  const track = growingChoice("track", "All tracks", context.query.get("track"));
  const choices = [
    ["", "All airings"],
    ["problems", "Missed or cut short"],
  ];
  const shown = select("show", choices, context.query.get("show"));
  for (const control of [playlist.control, track.control, shown])
    control.addEventListener("change", () => context.remember({ [control.name]: control.value }));

  /** @param {import("./filters.js").Selection} selection */
  async function load({ mount, fromMs, untilMs, signal }) {
    const query = {
      from_ms: fromMs,
      until_ms: untilMs,
      playlist: playlist.control.value || null,
      track: track.control.value || null,
      only_problems: Boolean(shown.value),
    };
    const options = { signal, timeoutMs: TIMEOUT_MS, query: { ...query, limit: AIRINGS_MAX } };
    const { items, total, spots, coverage } = await api.get(mountPath(mount, "spots"), options);
    for (const spot of spots) {
      playlist.offer(spot.playlist, spot.playlist);
      track.offer(spot.track, spot.title || "Untitled");
    }
    for (const clock of new Set(items.map(airing => airing.clock))) playlist.offer(clock, clock);
    const description =
      total > items.length
        ? `The first ${formatNumber(items.length)} of ${plural(total, "airing")}. The CSV file has all of them.`
        : total > 0 && plural(total, "airing");
    const download = () => api.download(mountPath(mount, "spots", "csv"), { query, signal: context.signal });
    const actions = total > 0 && button("Download CSV", download, { icon: "download" });
    return [
      incomplete(coverage),
      spots.length > 0 && totalsView(spots),
      card({ title: "Airings", description, actions }, airingsTable(mount, items)),
    ];
  }
  const fields = [field("Playlist", playlist.control), field("Track", track.control), field("Result", shown)];
  return filtered(context, { mount, fields }, load);
}
