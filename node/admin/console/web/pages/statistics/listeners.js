// Charts and tables of listeners.

import { api } from "../../lib/api.js";
import { barList, timeChart } from "../../lib/chart.js";
import { h } from "../../lib/dom.js";
import { formatDate, formatDateTime, formatDuration, formatNumber, plural } from "../../lib/format.js";
import { seesAllMounts } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { card, emptyState, linkButton, stat } from "../../lib/ui.js";
import { filtered, incomplete } from "./filters.js";

const HOUR_MS = 3_600_000;
/** Longer periods are shown by day. */
const BY_HOUR_MAX_MS = 8 * 24 * HOUR_MS;
const BARS_MAX = 10;
const countries = new Intl.DisplayNames("en", { type: "region" });

/** @param {Api.StatsRow} row */
const hours = row => formatNumber(row.listened_ms / HOUR_MS, row.listened_ms < HOUR_MS ? 2 : 1);
/** @param {Api.StatsRow} row */
const peak = row => (row.peak_listeners === null ? "–" : formatNumber(row.peak_listeners));
/** @param {Api.StatsRow} row */
const unique = row =>
  row.unique_listeners === null ? "–" : `${row.unique_is_estimate ? "~" : ""}${formatNumber(row.unique_listeners)}`;
/** @param {Api.StatsRow} row */
const uniqueHint = row =>
  [row.unique_is_daily_average && "Daily average", row.unique_is_estimate && "Estimated"].filter(Boolean).join(" · ");

/**
 * Ranks rows by the time listened, and sums up those that do not fit.
 * @param {string} title
 * @param {Api.StatsRow[]} rows
 * @param {(key: string) => string | undefined} [name]
 */
function shares(title, rows, name = key => key) {
  const ranked = rows
    .map(row => ({ label: (row.key && name(row.key)) || "Unknown", value: row.listened_ms }))
    .sort((a, b) => b.value - a.value);
  const sum = (/** @type {typeof ranked} */ bars) => bars.reduce((total, bar) => total + bar.value, 0);
  const total = sum(ranked) || 1;
  if (ranked.length > BARS_MAX) ranked.push({ label: "Others", value: sum(ranked.splice(BARS_MAX - 1)) });
  return card(
    { title, description: "Share of the time listened" },
    barList(
      title,
      ranked.map(bar => ({ ...bar, text: `${formatNumber((100 * bar.value) / total, 1)} %` })),
    ),
  );
}

/** @param {Api.StatsRow[]} rows */
function countryShares(rows) {
  if (rows.some(row => row.key))
    return shares("Countries", rows, code => (/^[A-Z]{2}$/.test(code) ? countries.of(code) : code));
  return card(
    "Countries",
    h(
      "p",
      { class: "muted" },
      "No listener's country is known. To record countries, choose a country database under ",
      h("a", { href: "#/settings/history" }, "Settings"),
      ".",
    ),
  );
}

/** @param {Api.StatsRow["session_lengths"]} lengths */
function sessionLengths(lengths) {
  const bars = lengths.map(({ from_s: fromS, sessions }, index) => {
    const [from, until] = [
      formatDuration(fromS * 1000),
      lengths[index + 1] && formatDuration(lengths[index + 1].from_s * 1000),
    ];
    return {
      label: !until ? `${from} or more` : fromS === 0 ? `Under ${until}` : `${from} to ${until}`,
      value: sessions,
    };
  });
  return card({ title: "Session length", description: "Number of sessions" }, barList("Session length", bars));
}

/**
 * @param {Api.StatsRow[]} rows
 * @param {"minute" | "hour" | "day"} by
 */
function figures(rows, by) {
  const list = table({
    label: `Listeners by ${by}`,
    key: (/** @type {Api.StatsRow} */ row) => row.from_ms,
    pageSize: 12,
    columns: [
      {
        label: by[0].toUpperCase() + by.slice(1),
        cell: row => (by === "day" ? formatDate : formatDateTime)(row.from_ms),
        sort: row => row.from_ms,
      },
      { label: "Hours", numeric: true, cell: hours, sort: row => row.listened_ms },
      {
        label: "Average",
        numeric: true,
        cell: row => formatNumber(row.average_listeners, 1),
        sort: row => row.average_listeners,
      },
      { label: "Peak", numeric: true, cell: peak, sort: row => row.peak_listeners ?? 0 },
      { label: "Unique", numeric: true, cell: unique, sort: row => row.unique_listeners ?? 0 },
      { label: "Sessions", numeric: true, cell: row => formatNumber(row.sessions), sort: row => row.sessions },
    ],
  });
  list.update([...rows].reverse());
  return card(`By ${by}`, list.element);
}

/** @param {Api.StatsReply} reply By episode. */
function episodePlays({ rows, total }) {
  const list = table({
    label: "Episode plays",
    key: (/** @type {Api.StatsRow} */ row) => `${row.mount} ${row.show_id} ${row.episode_id}`,
    pageSize: 10,
    search: row => row.key,
    columns: [
      { label: "Episode", wide: true, cell: row => row.key, sort: row => row.key },
      { label: "Mount", cell: row => row.mount },
      {
        label: "Plays",
        numeric: true,
        cell: row => formatNumber(row.episode_plays ?? 0),
        sort: row => row.episode_plays ?? 0,
      },
    ],
  });
  list.update(rows);
  const description = `${plural(total?.episode_plays ?? 0, "play")}, which the figures for live listening leave out. A listener counts once per episode and day.`;
  return card({ title: "Episode plays", description }, list.element);
}

/** @param {import("./filters.js").Selection} selection */
async function load({ mount, fromMs, untilMs, signal }) {
  const by = untilMs - fromMs <= HOUR_MS ? "minute" : untilMs - fromMs <= BY_HOUR_MAX_MS ? "hour" : "day";
  /** @param {Api.Operations["GET stats"]["query"]["by"]} grouping */
  const stats = grouping =>
    api.get("stats", { signal, query: { mount: mount || null, from_ms: fromMs, until_ms: untilMs, by: grouping } });
  const { rows, total, coverage } = await stats(by);
  const episodes = total?.episode_plays ? episodePlays(await stats("episode")) : null;
  if (!total || (total.listened_ms === 0 && total.sessions === 0)) {
    const text = "Choose a longer period, or share the public page. New listeners appear here within a minute.";
    return [
      incomplete(coverage),
      card(
        null,
        emptyState({
          icon: "chart",
          title: "No live listeners in this period",
          text,
          action: linkButton("Open the public page", "/"),
        }),
      ),
      episodes,
    ];
  }
  const players = await stats("player");
  const places = await stats("country");
  const mounts = mount ? null : await stats("mount");
  const chart = timeChart({ label: `Listeners by ${by}`, height: 260 });
  chart.update({
    series: [
      { name: "Average", points: rows.map(row => [row.from_ms, row.average_listeners]) },
      { name: "Peak", points: rows.map(row => [row.from_ms, row.peak_listeners]) },
    ],
  });
  return [
    incomplete(coverage),
    h(
      "div",
      { class: "stats" },
      stat("Unique listeners", unique(total), uniqueHint(total)),
      stat("Peak listeners", peak(total), `${formatNumber(total.average_listeners, 1)} on average`),
      stat("Listener hours", hours(total)),
      stat("Sessions", formatNumber(total.sessions), `${formatDuration(total.mean_session_ms)} on average`),
    ),
    card("Listeners", chart.element),
    h(
      "div",
      { class: "columns statistics-shares" },
      mounts && shares("Mounts", mounts.rows),
      shares("Players", players.rows),
      countryShares(places.rows),
      sessionLengths(total.session_lengths),
    ),
    episodes,
    figures(rows, by),
  ];
}

/** @param {import("./filters.js").Context} context */
export function listenersView(context) {
  const all = seesAllMounts() ? "All mounts" : undefined;
  const mount = context.query.get("mount") ?? (all ? "" : (context.mounts[0]?.name ?? ""));
  return filtered(context, { mount, all }, load);
}
