// Converts between a setting's value and the text in its field.

import { durationText, fromLocalInput, toLocalInput } from "../../lib/format.js";

/** @typedef {import("./setting-fields.js").Setting} Setting */

/** The maximum of a number that has no limit of its own. */
const U32_MAX = 2 ** 32 - 1;

/** @param {Setting} setting */
const storedUnitMs = ({ kind }) => ({ duration_ms: 1, duration_s: 1000 })[kind];

/**
 * A stored value as it appears in its field.
 * @param {Setting} setting
 * @param {any} value
 * @returns {string}
 */
export function valueText(setting, value) {
  if (value === null || value === undefined) return "";
  if (setting.kind === "time") return toLocalInput(value);
  const unitMs = storedUnitMs(setting);
  return unitMs ? durationText(value * unitMs) : Array.isArray(value) ? value.join("\n") : String(value);
}

/**
 * A duration stays text, which the API parses.
 * @param {Setting} setting
 * @param {string} text Not empty.
 */
export function parseValue({ kind, placeholder }, text) {
  // URLs may contain commas.
  if (kind === "list" || kind === "items")
    return text
      .split(kind === "items" || placeholder === "URL" ? "\n" : /[\n,]/)
      .map(item => item.trim())
      .filter(Boolean);
  if (kind === "time") return fromLocalInput(text);
  if (kind === "optional_bool") return text === "true";
  if (kind === "duration_ms" && Number.isFinite(Number(text))) return `${text}s`;
  return kind === "number" || kind === "integer" ? Number(text) : text;
}

/**
 * Why a typed number is invalid, or "". The API would reject it without naming the setting.
 * @param {Setting} setting
 * @param {unknown} value
 */
export function numberProblem({ min, max }, value) {
  if (
    typeof value !== "number" ||
    (Number.isInteger(value) && value >= (min ?? -Infinity) && value <= (max ?? Infinity))
  )
    return "";

  return max === U32_MAX && !(value > max)
    ? `must be a whole number of at least ${min}.`
    : `must be a whole number from ${min} to ${max}.`;
}
