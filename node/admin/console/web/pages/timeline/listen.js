// Plays and downloads the recordings of a timeline's entries.

import { api, mountPath } from "../../lib/api.js";
import { h, setText } from "../../lib/dom.js";
import { button } from "../../lib/ui.js";
import { storedRanges } from "../recordings/day.js";
import { Player } from "../recordings/player.js";
import { headline, momentText, recordedRange } from "./wording.js";

/**
 * `element` is visible while a recording plays.
 * @param {string} mount
 * @param {AbortSignal} signal
 */
export function recordingControls(mount, signal) {
  const path = mountPath(mount, "recordings", "audio");
  const position = h("span");
  const element = h("section", { class: "timeline-player", "aria-label": "Recording", hidden: true });
  const player = new Player(path, signal, timeMs => {
    element.hidden = !player.isPlaying;
    if (timeMs !== undefined) setText(position, `Playing ${momentText(timeMs)}`);
  });
  const stop = button("Stop", () => player.stop(), { icon: "stop", small: true });
  element.append(h("div", { class: "row" }, stop, position), ...player.elements);

  /** @param {import("./wording.js").Range} range */
  async function play(range) {
    player.spans = storedRanges(await api.get(mountPath(mount, "recordings"), { query: range, signal }), range);
    await player.play(range.from_ms, range.until_ms);
  }

  /** @param {Api.TimelineEntry} entry */
  function buttons(entry) {
    if (!entry.recording) return null;
    const range = recordedRange(entry);
    const label = `${headline(entry)}, ${momentText(entry.from_ms)}`;
    return h(
      "div",
      { class: "row" },
      button("Listen", () => play(range), { small: true, icon: "play", ariaLabel: `Listen to ${label}` }),
      button("Download", () => api.download(path, { query: { ...range, download: true } }), {
        small: true,
        icon: "download",
        ariaLabel: `Download ${label}`,
      }),
    );
  }
  return { element, buttons };
}
