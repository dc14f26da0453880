// The track that is playing, and the controls of a DJ's music.

import { h, patch, setText } from "../../lib/dom.js";
import { checkbox } from "../../lib/form.js";
import { icon } from "../../lib/icons.js";
import { announce } from "../../lib/toast.js";
import { button } from "../../lib/ui.js";
import { trackName } from "../parts/tracks.js";
import { withKey } from "./keys.js";
import { clockText } from "./time-left.js";

/** @param {import("./running-order.js").RunningOrder} order */
function describe({ current, isPlaying, hasNext }) {
  if (current) return [current.entry.tags.title || "Untitled", current.entry.tags.artist];
  if (isPlaying) return ["Loading the next track…", ""];
  return ["No track is playing", hasNext ? "Press Play to start your list" : "Add music to your list"];
}

/**
 * @param {import("./running-order.js").RunningOrder} order
 * @param {import("./mixer.js").Mixer} mixer
 * @param {HTMLElement} talk
 */
export function player(order, mixer, talk) {
  const [title, artist] = [h("strong", { dir: "auto" }), h("span", { class: "muted", dir: "auto" })];
  const left = h("span", { class: "dj-left", role: "timer", "aria-label": "Time left of the track" });
  const progress = h("progress", { "aria-label": "Position in the track", value: 0 });
  /** @param {() => void} action */
  const awake = action => () => {
    mixer.wake();
    action();
  };
  const play = withKey(
    "P",
    button(
      "",
      awake(() => (order.isPlaying ? order.pause() : order.play())),
    ),
  );
  const next = withKey(
    "N",
    button(
      "Next",
      awake(() => order.next()),
      { icon: "skip" },
    ),
  );
  const automatic = checkbox("automatic", "Automatic segues", {
    checked: true,
    hint: "Turn this off to stop after each track.",
  });
  automatic.addEventListener("change", () => {
    order.isAutomatic = !order.isAutomatic;
    order.changed();
  });
  let announced = order.current;
  const update = () => {
    const [{ current }, [first, second]] = [order, describe(order)];
    setText(title, first);
    setText(artist, second);
    setText(left, current ? `−${clockText(order.trackLeftMs)}` : "");
    const lengthMs = current ? current.entry.levels.end_ms - current.entry.levels.start_ms : Infinity;
    progress.value = Number.isFinite(lengthMs) && lengthMs > 0 ? 1 - order.trackLeftMs / lengthMs : 0;
    patch(play, icon(order.isPlaying ? "pause" : "play"), order.isPlaying ? "Pause" : "Play");
    for (const control of [play, next]) control.setAttribute("aria-disabled", String(!current && !order.hasNext));
    if (current && current !== announced) announce(`Playing ${trackName(current.entry.tags)}.`);
    announced = current;
  };
  const element = h(
    "div",
    { class: "dj-deck" },
    h("div", { class: "dj-track" }, h("div", {}, title, artist), left),
    progress,
    h("div", { class: "dj-controls" }, talk, play, next),
    automatic,
  );
  return { element, update };
}
