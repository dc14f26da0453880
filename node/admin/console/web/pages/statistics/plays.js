// The titles that a mount has played.

import { ApiError, api, mountPath } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { formatDateTime, formatDuration, formatNumber, plural } from "../../lib/format.js";
import { noMounts } from "../../lib/mount-picker.js";
import { table } from "../../lib/table.js";
import { card, emptyState, linkButton } from "../../lib/ui.js";
import { filtered, incomplete } from "./filters.js";

/** The largest page of the API, which holds about three days of songs. */
const PLAYS_MAX = 1000;
const YEAR_MS = 366 * 86_400_000;

/** @param {import("./filters.js").Selection} selection */
async function load({ mount, fromMs, untilMs, signal }) {
  const query = { from_ms: fromMs, until_ms: untilMs, limit: PLAYS_MAX };
  const { items, total, coverage } = await api.get(mountPath(mount, "plays"), { signal, query });
  const list = table({
    label: "Plays",
    key: (/** @type {Api.PlayInfo} */ play) => `${play.start_ms} ${play.text}`,
    search: play => `${play.text} ${play.album} ${play.dj} ${play.playlist}`,
    empty: emptyState({
      icon: "disc",
      title: "No titles in this period",
      text: "Choose a longer period, or set the encoder to send titles.",
    }),
    columns: [
      {
        label: "Title",
        wide: true,
        cell: play => [h("strong", {}, play.text), play.album && h("div", { class: "muted small" }, play.album)],
        sort: play => play.text,
      },
      { label: "Start", cell: play => formatDateTime(play.start_ms), sort: play => play.start_ms },
      { label: "Playlist", cell: play => play.playlist, sort: play => play.playlist },
      { label: "DJ", cell: play => play.dj },
      { label: "Length", numeric: true, cell: play => formatDuration(play.length_ms), sort: play => play.length_ms },
      {
        label: "Listeners",
        numeric: true,
        cell: play => (play.listeners === null ? "–" : formatNumber(play.listeners)),
        sort: play => play.listeners ?? 0,
      },
    ],
  });
  list.update(items);
  const description =
    total > items.length
      ? `The newest ${formatNumber(items.length)} of ${plural(total, "play")}. For the others, choose earlier days or download a report.`
      : total > 0 && plural(total, "play");
  // A gap in the log may be silence, or a DJ who sent no titles.
  const actions = linkButton("What was on air in the gaps?", `#/timeline?${new URLSearchParams({ mount })}`);
  return [incomplete(coverage), card({ title: "Play log", description, actions }, list.element)];
}

/**
 * The deleted mounts that are in the bin, or had listeners in the last year. Their play logs remain.
 * @param {import("./filters.js").Context} context
 */
async function deletedMounts({ mounts, signal }) {
  /** Not every role may read these lists. @param {unknown} error */
  const none = error => {
    if (error instanceof ApiError) return undefined;
    throw error;
  };
  const [bin, stats] = await Promise.all([
    api.all("bin", { signal }).catch(none),
    api.get("stats", { query: { by: "mount", from_ms: Date.now() - YEAR_MS }, signal }).catch(none),
  ]);
  const names = new Set([
    ...(bin ?? []).filter(item => item.kind === "mount").map(item => item.name),
    ...(stats?.rows ?? []).map(row => row.key),
  ]);
  for (const { name } of mounts) names.delete(name);
  return [...names].sort().map(name => ({ name, stream_name: "Deleted" }));
}

/** @param {import("./filters.js").Context} context */
export async function playsView(context) {
  const mounts = [...context.mounts, ...(await deletedMounts(context))];
  const mount = context.query.get("mount") || mounts[0]?.name;
  return mount
    ? filtered({ ...context, mounts }, { mount }, load)
    : noMounts("The play log lists the titles that a mount has played.");
}
