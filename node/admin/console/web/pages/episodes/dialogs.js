// The dialogs that play and change an episode.

import { api } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { toast } from "../../lib/toast.js";
import { button } from "../../lib/ui.js";
import { audioPath, audioPlayer, episodePath, uploadAudio } from "./audio.js";
import { parsePosition, positionText } from "./position.js";

/** A trim stores new audio, which takes about 10 s per hour. The server responds after 55 s at the latest. */
const TRIM_TIMEOUT_MS = 70_000;

/** @param {Api.EpisodeInfo} episode */
export async function playEpisode(episode) {
  const { audio, element, close } = audioPlayer(audioPath(episode), { label: episode.title, autoplay: true });
  const chapters = episode.chapters.map(({ start_ms, title }) =>
    h(
      "li",
      {},
      button(
        positionText(start_ms - (start_ms % 1000)),
        () => {
          audio.currentTime = start_ms / 1000;
        },
        { small: true, ariaLabel: `Go to ${title}` },
      ),
      title,
    ),
  );
  await showDialog(
    episode.title,
    element,
    episode.description && h("p", { class: "lines" }, episode.description),
    chapters.length > 0 && h("ol", { class: "chapters", "aria-label": "Chapters" }, chapters),
  );
  close();
}

/** @param {Api.EpisodeInfo} episode */
export async function trimEpisode(episode) {
  const { audio, element, close } = audioPlayer(audioPath(episode), { label: "Untrimmed audio", untrimmed: true });
  const { trim_start_ms, trim_end_ms, untrimmed_length_ms: lengthMs } = episode;
  const start = input("start", { value: trim_start_ms > 0 && positionText(trim_start_ms), placeholder: "0:00" });
  const end = input("end", {
    value: trim_end_ms > 0 && trim_end_ms < lengthMs && positionText(trim_end_ms),
    placeholder: positionText(lengthMs),
  });
  /** An empty field means no trim, which the API writes as 0. @param {HTMLInputElement} control */
  const read = control => (control.value.trim() ? parsePosition(control.value) : 0);
  const check = () => {
    const range = `must be a position from 0:00 to ${positionText(lengthMs)}, in minutes and seconds.`;
    start.setCustomValidity(read(start) < lengthMs ? "" : `The start ${range}`);
    if (read(end) <= lengthMs)
      end.setCustomValidity(end.value.trim() && read(end) <= read(start) ? "The end must be after the start." : "");
    else end.setCustomValidity(`The end ${range}`);
  };
  /** @type {(label: string, control: HTMLInputElement) => HTMLElement} */
  const position = (label, control) => {
    control.addEventListener("input", check);
    const take = () => {
      control.value = positionText(Math.min(lengthMs, audio.currentTime * 1000));
      check();
    };
    return h(
      "div",
      { class: "field" },
      field(label, control),
      h("div", {}, button(`${label} at the player's position`, take, { small: true })),
    );
  };
  const onSubmit = () =>
    api.patch(
      episodePath(episode),
      { trim_start_ms: read(start), trim_end_ms: read(end) },
      { timeoutMs: TRIM_TIMEOUT_MS },
    );
  const saved = await formDialog(
    { title: `Trim ${episode.title}`, submit: "Save", onSubmit },
    element,
    h("div", { class: "pair" }, position("Start", start), position("End", end)),
    h("p", { class: "hint" }, "The player has the untrimmed audio. To undo a trim, empty both fields."),
  );
  close();
  if (saved) toast("Saved the trim.");
}

/** @param {Api.EpisodeInfo} episode */
export function replaceAudio(episode) {
  const text =
    "Listeners get this file instead, for example a version without music. The episode's present audio is deleted. This cannot be undone.";
  return uploadAudio(audioPath(episode), {
    title: `Replace the audio of ${episode.title}`,
    text,
    done: "The audio is replaced",
  });
}

/** @param {Api.EpisodeInfo} episode */
export async function withdraw(episode) {
  const text = "It leaves the public page and the podcast feed, and is not repeated on air. You can restore it later.";
  const action = () => api.patch(episodePath(episode), { withdrawn: true });
  if (await confirmDialog({ title: `Withdraw ${episode.title}?`, text, confirm: "Withdraw", action }))
    toast("Withdrew the episode.");
}

/** @param {Api.EpisodeInfo} episode */
export async function restore(episode) {
  await api.patch(episodePath(episode), { withdrawn: false });
  toast("Restored the episode.");
}
