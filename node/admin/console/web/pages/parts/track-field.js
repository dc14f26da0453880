// A form field in which the user chooses one track of the library.

import { showDialog } from "../../lib/dialog.js";
import { h, setText } from "../../lib/dom.js";
import { InvalidFields } from "../../lib/form.js";
import { button } from "../../lib/ui.js";
import { choiceTable, trackName } from "./tracks.js";

/**
 * Resolves to undefined if the user chooses none.
 * @param {string} mount The mount that will play it.
 */
async function pickTrack(mount) {
  const closed = new AbortController();
  /** @type {Api.TrackInfo | undefined} */
  let chosen;
  const tracks = choiceTable("Choose", mount, closed.signal, track => {
    chosen = track;
    tracks.element.closest("dialog")?.close();
  });
  await tracks.refresh();
  await showDialog("Choose a track", tracks.element);
  closed.abort();
  return chosen;
}

/**
 * `read` returns the track's id, and throws `InvalidFields` if none is chosen.
 * @param {string} mount The mount that will play the track.
 * @param {{chosen?: {id: string, artist: string, title: string}, hint?: string}} [options]
 */
export function trackField(mount, { chosen, hint } = {}) {
  const name = h("span", { class: "lines", "aria-live": "polite" }, chosen ? trackName(chosen) : "None yet");
  const choose = button("Choose a track", async () => {
    const track = await pickTrack(mount);
    if (!track) return;
    chosen = track;
    setText(name, trackName(track));
    // The form then counts as unsaved.
    choose.dispatchEvent(new Event("input", { bubbles: true }));
  });
  return {
    element: h(
      "fieldset",
      { class: "field" },
      h("legend", {}, "Track"),
      h("div", { class: "row" }, choose, name),
      hint && h("p", { class: "hint" }, hint),
    ),
    read() {
      if (!chosen) throw new InvalidFields({ control: choose, message: "Choose a track first." });
      return chosen.id;
    },
  };
}
