// Turns the stored values of an audit entry into rows of a label, the value before and the value after.

import { formatDateTime, formatDuration } from "../../lib/format.js";
import { keyText } from "../../lib/words.js";

/** @typedef {{label: string, before: string, after: string}} Row */
/** @typedef {(key: string) => string | undefined} Labels */

/** Bookkeeping that a person does not set. */
const INTERNAL_KEYS = ["kicked_epoch", "dismissed_ms", "logins_from", "set_ms", "id"];
/** The stored keys that no table of settings names. */
const LABELS = new Map([
  ["djs", "DJ"],
  ["shows", "Show"],
  ["username", "User name"],
  ["password_hash", "Password"],
  ["library", "May play from the library"],
  ["from_ms", "Valid from"],
  ["until_ms", "Valid until"],
  ["slots", "Times"],
]);
const WORDS = new Map([
  ["true", "On"],
  ["false", "Off"],
  ["(hidden)", "Hidden"],
  ["(hidden, changed)", "Changed"],
]);
/** A larger number of milliseconds is a point in time, and not a duration. */
const EARLIEST_TIME_MS = Date.UTC(2000, 0);

/**
 * Parses a stored object. The log cuts long values, so it keeps the members that are complete.
 * @param {string} text
 * @returns {{value: unknown, isCut: boolean}}
 */
function parse(text) {
  if (!text.startsWith('{"') && text !== "{}") return { value: text || null, isCut: false };
  let [closers, complete] = ["", "{}"];
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"?|[{}[\],]/g)) {
    if (token === "{" || token === "[") closers = (token === "{" ? "}" : "]") + closers;
    else if (token === "}" || token === "]") closers = closers.slice(1);
    else if (token === ",") complete = text.slice(0, index) + closers;
  }
  try {
    return { value: JSON.parse(closers ? complete : text), isCut: closers !== "" };
  } catch {
    // A setting's text can look like JSON.
    return { value: text, isCut: false };
  }
}

/** @type {(key: string, value: unknown) => string} */
function valueText(key, value) {
  if (typeof value === "number" && key.endsWith("_ms"))
    return value >= EARLIEST_TIME_MS ? formatDateTime(value) : formatDuration(value);
  if (typeof value === "number" && /(?<!per)_s$/.test(key)) return formatDuration(value * 1000);
  return WORDS.get(String(value)) ?? String(value).replace(/^file:/, "");
}

/**
 * The values that are set, each with the labels that lead to it.
 * @param {any} value
 * @param {Labels} labels
 * @param {string[]} path
 * @returns {[string, string][]}
 */
function flatten(value, labels, key = "", path = []) {
  if (value === null) return [];
  if (typeof value !== "object") return [[path.join(", "), valueText(key, value)]];
  if (Array.isArray(value) && value.every(item => typeof item !== "object"))
    return value.length > 0 ? [[path.join(", "), value.map(item => valueText(key, item)).join(", ")]] : [];
  return Object.entries(value).flatMap(([name, item]) => {
    // DJs and shows go by the names that people gave them.
    if (key === "djs" || Array.isArray(value)) {
      const given = key === "djs" ? name : (item?.name ?? Number(name) + 1);
      return flatten(item, labels, "", [...path.slice(0, -1), `${path.at(-1)} ${given}`]);
    }
    if (INTERNAL_KEYS.includes(name)) return [];
    const label = LABELS.get(name) ?? (path.length === 0 && labels(name));
    const next = label || keyText(name.replace(/_(ms|s)$/, ""));
    return flatten(item, labels, name, next === path.at(-1) ? path : [...path, next]);
  });
}

/**
 * The values that differ. `before` is empty for a new value, and `after` if the whole thing was deleted.
 * @param {{old: string, new: string}} entry
 * @param {Labels} labels The labels of the settings of the changed thing.
 * @returns {{rows: Row[], isCut: boolean}}
 */
export function changedValues(entry, labels) {
  const [old, now] = [parse(entry.old), parse(entry.new)];
  const [before, after] = [old, now].map(side => new Map(flatten(side.value, labels)));
  const isEdit = Boolean(entry.old && entry.new);
  const rows = [...new Set([...before.keys(), ...after.keys()])].flatMap(label => {
    const [was, is] = [before.get(label), after.get(label)];
    const isUnknown = (old.isCut && was === undefined) || (now.isCut && is === undefined);
    const isDefault = !isEdit && label !== "" && (was ?? is) === "Off";
    const unset = isEdit ? "Not set" : "";
    return was === is || isUnknown || isDefault ? [] : [{ label, before: was ?? "", after: is ?? unset }];
  });
  return { rows, isCut: old.isCut || now.isCut };
}
