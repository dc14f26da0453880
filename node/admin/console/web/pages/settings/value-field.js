// The field in which a setting of the station gets its value.

import { api } from "../../lib/api.js";
import { field, input, select } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { zoneChoices } from "../../lib/time-zones.js";
import { coverField } from "../parts/cover-field.js";

/** The colour that the picker shows while none is set. */
const FIRST_COLOR = "#4f3fd0";
/** An example for each kind of value that the API names. */
const EXAMPLES = new Map([
  ["duration", "30s, 5m, 2h or 7d"],
  ["DNS name", "radio.example.org"],
  ["list of DNS names", "ns1.example.org, ns2.example.org"],
  ["list of ports", "8000, 8080"],
  ["size", "20 GB"],
  ["absolute path", "/var/lib/GeoIP/countries.mmdb"],
  ["s3 URL", "s3://bucket/radio"],
  ["s3 URL or absolute path", "s3://bucket/radio or /mnt/backup"],
  ["https URL", "https://example.org/directory"],
  ["http or https URL", "https://example.org"],
]);

/**
 * The values and labels of a setting that is picked from a list, or null.
 * @param {Api.ClusterSetting} setting
 * @returns {Promise<string[][] | null>}
 */
async function choicesFor({ name, kind, value }) {
  if (kind === "boolean")
    return [
      ["true", "On"],
      ["false", "Off"],
    ];
  if (name === "timezone") return zoneChoices(value);
  return kind === "mount" ? [["", "Automatic"], ...(await api.all("mounts")).map(mountChoice)] : null;
}

/**
 * A limit in bytes is left out, because usual values are far below it.
 * @param {Api.ClusterSetting} setting
 */
export function hintFor({ kind, limits, secret }) {
  if (secret) return "Enter the key's id, a colon, and its secret.";
  const sentences = [
    EXAMPLES.has(kind) && `For example ${EXAMPLES.get(kind)}.`,
    /\d to |[a-z] to \d|^at least/.test(limits) && `Allowed: ${limits}.`,
    "Leave it empty for the default.",
  ];
  return sentences.filter(Boolean).join(" ");
}

/**
 * @param {Api.ClusterSetting} setting
 * @param {string} label
 */
export async function valueField(setting, label) {
  const { name, value, secret } = setting;
  const choices = await choicesFor(setting);
  if (choices) {
    // A mount may have been deleted.
    const unlisted = choices.some(choice => choice[0] === value) ? [] : [value];
    return field(label, select("value", [...unlisted, ...choices], value));
  }
  if (name === "station-color") return field(label, input("value", { type: "color", value: value || FIRST_COLOR }));
  if (name === "station-logo") {
    const chosen = input("value", { type: "hidden" });
    const onChange = (/** @type {string | null} */ picture) => chosen.setAttribute("value", picture ?? "");
    const logo = coverField(await api.all("files"), "A square picture fits best.", { isLogo: true, onChange });
    logo.write(value);
    logo.element.append(chosen);
    return logo.element;
  }
  // An empty secret is not accepted, because saving the untouched field would delete the stored one.
  const control = secret
    ? input("value", { type: "password", autocomplete: "new-password", required: true })
    : input("value", { value, placeholder: setting.default, spellcheck: "false" });
  return field(label, control, { hint: hintFor(setting) });
}
