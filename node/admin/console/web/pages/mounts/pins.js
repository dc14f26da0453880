// The dialog that pins a track to a time.

import { api, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { InvalidFields, checkbox, field, input } from "../../lib/form.js";
import { formatDate, formatSeconds, fromLocalInput, timeZone, toLocalInput } from "../../lib/format.js";
import { toast } from "../../lib/toast.js";
import { trackField } from "../parts/track-field.js";
import { suggestedPinMs } from "./entries.js";

/** @param {number} timeMs */
export const pinTimeText = timeMs => `${formatDate(timeMs)}, ${formatSeconds(timeMs)}`;

/**
 * Resolves to the new queue, or to undefined if the user cancels.
 * @param {string} mount
 * @param {number} wantedMs The time that the dialog suggests.
 */
export function pinTrack(mount, wantedMs) {
  const suggestedMs = suggestedPinMs(wantedMs, Date.now());
  const suggested = toLocalInput(suggestedMs);
  const track = trackField(mount);
  const time = input("time_ms", { type: "time", step: 1, required: true, value: suggested.slice(11) });
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    const [id, local] = [track.read(), `${values.date}T${time.value}`];
    // In the hour that the clocks repeat, the text alone would mean the first occurrence.
    const timeMs = fromLocalInput(local) === fromLocalInput(suggested) ? suggestedMs : fromLocalInput(local);
    if (!(timeMs > 0)) throw new InvalidFields({ control: time, message: "Enter a valid date and time." });
    const pin = { track: id, time_ms: timeMs, waits: !("on_time" in values) };
    const queue = await api.post(mountPath(mount, "queue", "pins"), pin);
    toast(`Pinned the track to ${pinTimeText(timeMs)}.`);
    return queue;
  };
  return formDialog(
    { title: "Pin a track to a time", submit: "Pin track", onSubmit },
    track.element,
    h(
      "div",
      { class: "pair" },
      field("Date", input("date", { type: "date", required: true, value: suggested.slice(0, 10) })),
      field("Time", time, { hint: `In ${timeZone()}.` }),
    ),
    checkbox("on_time", "Start on the second", {
      checked: true,
      hint: "The playing track fades out. Otherwise this one waits for its end.",
    }),
  );
}
