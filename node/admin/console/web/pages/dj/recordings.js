// The DJ's own recorded shows.

import { api, errorText, isAbort } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { formatDateTime, formatDuration } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState, notice } from "../../lib/ui.js";
import { Player } from "../recordings/player.js";
import { formatSecond } from "../recordings/timeline.js";

const REFRESH_MS = 60_000;
const AUDIO_PATH = "dj/recordings/audio";
const MINUTE_MS = 60_000;

/**
 * Plays a show in short parts, because a whole show may exceed the size limit of a download.
 * @param {AbortSignal} signal
 */
function showPlayer(signal) {
  const clock = h("span");
  const position = h("input", { type: "range", step: 1000, "aria-label": "Position in the show" });
  const resume = () => player.play(position.valueAsNumber);
  const toggle = h("button", {
    type: "button",
    class: "button",
    onclick: () => (player.isPlaying ? player.stop() : resume()),
  });
  /** @param {number} [ms] */
  const update = ms => {
    // Progress must not move the slider while it is being dragged.
    if (ms !== undefined && !position.matches(":active")) position.value = String(ms);
    position.ariaValueText = formatSecond(position.valueAsNumber);
    setText(clock, position.ariaValueText);
    setText(toggle, player.isPlaying ? "Pause" : "Resume");
  };
  const player = new Player(AUDIO_PATH, signal, update);
  position.addEventListener("input", () => update());
  position.addEventListener("change", resume);
  const element = h("div", { class: "row dj-player", hidden: true }, toggle, clock, position, player.elements);
  /** @param {Api.RecordedShow} show */
  const play = show => {
    Object.assign(position, { min: show.from_ms, max: show.until_ms });
    element.hidden = false;
    player.spans = [show];
    return player.play(show.from_ms);
  };
  return { element, play };
}

/**
 * Offers the whole show, and lets the DJ choose a part of it.
 * @param {Api.RecordedShow} show
 * @param {AbortSignal} signal
 */
function download(show, signal) {
  const minutes = Math.ceil((show.until_ms - show.from_ms) / MINUTE_MS);
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ start, minutes: length }) => {
    const from_ms = show.from_ms + Number(start) * MINUTE_MS;
    const until_ms = Math.min(show.until_ms, from_ms + Number(length) * MINUTE_MS);
    return api.download(AUDIO_PATH, { signal, query: { from_ms, until_ms, download: true } });
  };
  return formDialog(
    { title: `Show of ${formatDateTime(show.from_ms)}`, submit: "Download", onSubmit },
    field(
      "Start at minute",
      input("start", { type: "number", required: true, min: "0", max: String(minutes - 1), value: "0" }),
    ),
    field("Length in minutes", input("minutes", { type: "number", required: true, min: "1", value: String(minutes) }), {
      hint: "A file can have at most 512 MiB. Download a long video in parts.",
    }),
  );
}

/** @param {import("../../lib/page.js").Page} page */
export function recordings({ signal, every }) {
  const [player, problem] = [showPlayer(signal), h("div")];
  /** @type {Map<number, Api.RecordedShow>} */
  let shows = new Map();
  /** A show that is on air grows, so its end is looked up at the click. @param {Api.RecordedShow} show */
  const latest = show => shows.get(show.from_ms) ?? show;
  /** @param {Api.RecordedShow} show */
  const actions = show =>
    h(
      "div",
      { class: "row" },
      button("Play", () => player.play(latest(show)), {
        icon: "play",
        small: true,
        ariaLabel: `Play the show of ${formatDateTime(show.from_ms)}`,
      }),
      button("Download", () => download(latest(show), signal), {
        icon: "download",
        small: true,
        ariaLabel: `Download the show of ${formatDateTime(show.from_ms)}`,
      }),
    );
  const list = table({
    label: "Your recordings",
    columns: [
      { label: "Started", cell: (/** @type {Api.RecordedShow} */ show) => formatDateTime(show.from_ms) },
      { label: "Length", cell: show => formatDuration(show.recorded_ms) },
      { label: "Actions", cell: actions, actions: true },
    ],
    key: show => String(show.from_ms),
    pageSize: 10,
    empty: emptyState({
      icon: "disc",
      title: "No recordings yet",
      text: "Your shows appear here if the station records this mount.",
    }),
  });
  // A failure here must not keep the DJ from going on air, so it stays inside the card.
  const refresh = async () => {
    try {
      /** @type {Api.RecordedShow[]} */
      const items = await api.all("dj/recordings", { signal });
      shows = new Map(items.map(show => [show.from_ms, show]));
      list.update(items);
      fill(problem);
    } catch (error) {
      if (!isAbort(error)) fill(problem, notice("warn", errorText(error)));
    }
  };
  refresh();
  every(REFRESH_MS, refresh);
  return { element: card("Your recordings", problem, player.element, list.element), refresh };
}
