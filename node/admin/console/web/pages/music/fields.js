// The fields that a track's page shares with the dialogs for several tracks.

import { h, uniqueId } from "../../lib/dom.js";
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

/**
 * @param {string} label
 * @param {string} name
 * @param {{value: string, known: string[], hint: string}} options `known` are suggested.
 */
export function folderField(label, name, { value, known, hint }) {
  const id = uniqueId();
  return [
    field(label, input(name, { value, list: id, spellcheck: "false" }), { hint }),
    h(
      "datalist",
      { id },
      known.map(path => h("option", { value: path })),
    ),
  ];
}
