// The fields that a track's page shares with the dialogs for several tracks.

import { field, input } from "../../lib/form.js";
import { commonText } from "./tags.js";

const NUMBER_MAX = 9999;
const GAIN_MAX_DB = 24;

/**
 * @param {Api.TrackInfo[]} tracks
 * @param {import("./tags.js").TagName | "gain_db"} name
 */
function shownValue(tracks, name) {
  const value = commonText(tracks, name);
  return { value, placeholder: value === null && "Several values" };
}

/**
 * @param {Api.TrackInfo[]} tracks
 * @param {import("./tags.js").Tag} tag
 */
export const tagField = (tracks, { name, label, isNumber }) =>
  field(
    label,
    input(name, { ...shownValue(tracks, name), ...(isNumber && { type: "number", min: 1, max: NUMBER_MAX }) }),
  );

/** @param {Api.TrackInfo[]} tracks */
export function gainField(tracks) {
  const control = input("gain_db", {
    ...shownValue(tracks, "gain_db"),
    type: "number",
    step: "any",
    min: -GAIN_MAX_DB,
    max: GAIN_MAX_DB,
  });
  return { control, element: field("Gain in dB", control, { hint: "Added after the loudness is evened out." }) };
}
