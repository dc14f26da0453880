// One day of a mount's recording: the timeline, the player, the shows and the download.

import { api, errorText, mountPath } from "../../lib/api.js";
import { h, patch, setText } from "../../lib/dom.js";
import { field, form, input } from "../../lib/form.js";
import { formatDate, formatDuration, formatTime, fromLocalInput, plural, toLocalInput } from "../../lib/format.js";
import { icon } from "../../lib/icons.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { button, card, notice } from "../../lib/ui.js";
import { Player } from "./player.js";
import { rangeText, showName } from "./shows.js";
import { Timeline, formatSecond } from "./timeline.js";

/** @typedef {import("./player.js").Range} Range */
/** @typedef {import("./shows.js").Show} Show */
/** @typedef {Omit<Api.ListRecordingsReply, "shows"> & {shows: Show[]}} Listing */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/**
 * Cuts spans to the day, and joins those that differ only in the nodes that store them.
 * @param {Pick<Listing, "spans" | "gaps">} listing
 * @param {Range} day
 */
export function storedRanges({ spans, gaps }, day) {
  /** @type {Range[]} */
  const joined = [];
  for (const span of spans) {
    const range = { from_ms: Math.max(span.from_ms, day.from_ms), until_ms: Math.min(span.until_ms, day.until_ms) };
    const last = joined.at(-1);
    if (range.from_ms >= range.until_ms) continue;
    if (
      last &&
      !gaps.some(gap => gap.from_ms >= last.from_ms && gap.until_ms <= range.until_ms && gap.until_ms > last.until_ms)
    )
      last.until_ms = range.until_ms;
    else joined.push(range);
  }
  return joined;
}

/**
 * @param {string} mount
 * @param {Range} range
 */
function download(mount, { from_ms, until_ms }) {
  return api.download(mountPath(mount, "recordings", "audio"), { query: { from_ms, until_ms, download: true } });
}

/**
 * @param {string} mount
 * @param {Range} stored
 */
function downloadCard(mount, stored) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ from, until }) =>
    download(mount, { from_ms: fromLocalInput(from), until_ms: fromLocalInput(until) });
  const from = input("from", { type: "datetime-local", required: true });
  const until = input("until", { type: "datetime-local", required: true });
  /** Suggests the hour that starts at `ms`, until the user enters times. @param {number} ms */
  let suggest = ms => {
    from.value = toLocalInput(ms);
    until.value = toLocalInput(Math.min(ms + HOUR_MS, stored.until_ms + MINUTE_MS));
  };
  suggest(stored.from_ms);
  const element = card(
    { title: "Download", description: "One file of up to 25 hours and 512 MiB. Gaps are left out." },
    form(
      { submit: "Download period", onSubmit, guard: false },
      h("div", { class: "toolbar recordings-period" }, field("From", from), field("Until", until)),
    ),
  );
  element.addEventListener("input", () => {
    suggest = () => undefined;
  });
  return { element, suggest: (/** @type {number} */ ms) => suggest(ms) };
}

/**
 * @param {string} mount
 * @param {Player | null} player Null if the user may not hear the audio.
 * @param {(fromMs: number) => Show | undefined} find Returns the latest state of a show, which grows while it is on air.
 */
function showTable(mount, player, find) {
  /** @param {Show} show */
  const actions = show => {
    const latest = () => find(show.from_ms) ?? show;
    const label = `${showName(show)} at ${formatTime(show.from_ms)}`;
    return h(
      "div",
      { class: "row" },
      button("Play", () => player?.play(show.from_ms, latest().until_ms), {
        small: true,
        icon: "play",
        ariaLabel: `Play ${label}`,
      }),
      button("Download", () => download(mount, latest()), {
        small: true,
        icon: "download",
        ariaLabel: `Download ${label}`,
      }),
    );
  };
  /** @type {import("../../lib/table.js").Column<Show>[]} */
  const columns = [
    { label: "Show", wide: true, cell: show => h("strong", {}, showName(show)) },
    { label: "Time", cell: rangeText },
    { label: "Recorded", numeric: true, cell: show => formatDuration(show.recorded_ms) },
  ];
  if (player) columns.push({ label: "", actions: true, cell: actions });
  return table({ label: "Shows", columns, key: show => `${show.from_ms} ${show.dj}`, search: showName });
}

/**
 * @param {string} mount
 * @param {Range} day
 * @param {Listing} first Has audio within `day`.
 * @param {AbortSignal} signal
 * @returns {{element: HTMLElement, update: (listing: Listing) => void}}
 */
export function dayView(mount, day, first, signal) {
  let listing = first;
  const mayListen = canEdit(mount);
  const clock = h("span", { class: "recordings-clock" });
  const summary = h("span", { class: "muted small" });
  const warnings = h("div");
  const initial = storedRanges(first, day);
  const downloads = downloadCard(mount, {
    from_ms: initial[0].from_ms,
    until_ms: initial[initial.length - 1].until_ms,
  });
  const toggle = h("button", {
    type: "button",
    class: "button primary",
    onclick: () => (player.isPlaying ? player.stop() : player.play(timeline.timeMs)),
  });
  const timeline = new Timeline({
    onMove: ms => setText(clock, formatSecond(ms)),
    onSeek: ms => {
      showPosition(ms);
      downloads.suggest(ms);
      if (player.isPlaying) player.play(ms);
    },
  });
  const player = new Player(mountPath(mount, "recordings", "audio"), signal, showPosition);
  const shows = showTable(mount, mayListen ? player : null, fromMs =>
    listing.shows.find(show => show.from_ms === fromMs),
  );
  const showCard = card("Shows", shows.element);

  /** @param {number} [ms] */
  function showPosition(ms) {
    if (ms !== undefined) timeline.show(ms);
    setText(clock, formatSecond(timeline.timeMs));
    patch(toggle, icon(player.isPlaying ? "stop" : "play"), player.isPlaying ? "Stop" : "Play");
  }

  /** @param {Listing} latest */
  function update(latest) {
    const spans = storedRanges(latest, day);
    if (spans.length === 0) return;
    [listing, player.spans] = [latest, spans];
    const period = { from_ms: Math.floor(spans[0].from_ms / 1000) * 1000, until_ms: spans[spans.length - 1].until_ms };
    const daysShows = latest.shows.filter(show => show.from_ms < day.until_ms && show.until_ms > day.from_ms);
    timeline.update(period, spans, daysShows);
    shows.update(daysShows);
    showCard.hidden = daysShows.length === 0;
    const gaps = spans.length > 1 ? `, with ${plural(spans.length - 1, "gap")}` : "";
    const storedMs = spans.reduce((total, span) => total + span.until_ms - span.from_ms, 0);
    setText(summary, `${formatDuration(storedMs)} stored, ${rangeText(period)}${gaps}`);
    patch(
      warnings,
      latest.warnings.length > 0 &&
        notice(
          "warn",
          latest.warnings.map(text => h("p", {}, errorText(text))),
        ),
    );
  }
  update(first);
  showPosition(initial[0].from_ms);

  const element = h(
    "div",
    { class: "stack" },
    warnings,
    card(
      { title: formatDate(day.from_ms), description: summary },
      timeline.element,
      mayListen
        ? h("div", { class: "row" }, toggle, clock, player.elements)
        : notice("info", "Only owners and this mount's operators can play and download its recordings."),
    ),
    showCard,
    mayListen && downloads.element,
  );
  return { element, update };
}
