// Builds a form field from the API's description of a mount setting.

import { h } from "../../lib/dom.js";
import { checkbox, field, input, select, textarea } from "../../lib/form.js";
import { isOwner } from "../../lib/session.js";

/**
 * @typedef {Pick<Api.MountSetting, "name" | "field" | "kind" | "help"> & Partial<Api.MountSetting>} Setting
 */
/**
 * @typedef {object} Editor
 * @property {HTMLElement} element
 * @property {() => any} read Returns null for "not set". Throws an `InvalidField`.
 * @property {(value: any) => void} write
 */

/** Settings that are not listed are labelled with their name. @type {Record<string, string>} */
const LABELS = {
  "title": "Stream name", "url": "Website", "public": "List in the directory", "max-listeners": "Maximum listeners", "sid": "SHOUTcast stream id",
  "hls-aac": "AAC for HLS", "variants": "HLS variants", "shoutcast": "Accept SHOUTcast sources", "shoutcast-port": "SHOUTcast port",
  "auth-url": "Auth URL", "auth-remove-url": "Auth URL for leaving", "auth-timelimit-header": "Auth time limit header", "chain": "Chained Ogg",
  "max-listen-time": "Maximum listening time", "record": "Keep recordings for", "relay": "Relay URLs", "source": "Mount to transcode",
  "bitrate": "Bit rate", "samplerate": "Sample rate", "username": "User name", "allow-private": "Allow private addresses", "fallback": "Fallbacks",
  "playlist": "Playlists", "playout-bitrate": "Playout bit rate", "public-queue": "Publish the next song",
};
/** Replaces the API's help where that names radioctl commands. @type {Record<string, string>} */
const HELP = {
  "cover": "Picture for the public page and for songs without a cover. Enter a URL, or file:NAME for a picture on the Files page",
  "intro": "Audio that each new listener hears first, for at most 60 s. Enter file:NAME for a file on the Files page",
  "fallback": "Mounts, file:NAME or silence, in order of preference. The Fallback tab edits the same list",
  "playlist": "NAME or NAME:WEIGHT. The Playlists tab edits the same list",
  "private": "Require a signed link to listen. The Share tab creates such links",
  "require-account": "Require a listener account to listen. The Listeners tab manages the accounts",
};
/** @type {[string, number][]} */
const UNITS_MS = [["d", 86_400_000], ["h", 3_600_000], ["m", 60_000], ["s", 1000], ["ms", 1]];

export class InvalidField extends Error {
  /**
   * @param {string} message
   * @param {HTMLElement | null} control
   */
  constructor(message, control) {
    super(message);
    this.control = control;
  }
}

/** @param {Setting} setting */
export function labelOf({ name }) {
  return LABELS[name] ?? name[0].toUpperCase() + name.slice(1).replaceAll("-", " ");
}

/**
 * An exact duration in one unit, such as "90s".
 * @param {number} ms
 */
function durationText(ms) {
  const [unit, unitMs] = UNITS_MS.find(([, size]) => ms >= size && ms % size === 0) ?? ["s", 1000];
  return `${ms / unitMs}${unit}`;
}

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
  const unitMs = storedUnitMs(setting);
  return unitMs ? durationText(value * unitMs) : Array.isArray(value) ? value.join("\n") : String(value);
}

/**
 * A duration stays text, which the API parses.
 * @param {Setting} setting
 * @param {string} text Not empty.
 */
function parse({ kind, placeholder }, text) {
  // URLs may contain commas.
  if (kind === "list") return text.split(placeholder === "URL" ? "\n" : /[\n,]/).map(item => item.trim()).filter(Boolean);
  if (kind === "optional_bool") return text === "true";
  if (kind === "duration_ms" && Number.isFinite(Number(text))) return `${text}s`;
  return kind === "number" || kind === "integer" ? Number(text) : text;
}

/** @param {Setting} setting */
function controlFor({ name, kind, min, max, choices = [] }) {
  if (kind === "optional_bool") return select(name, [["", "Default"], ["true", "Yes"], ["false", "No"]]);
  if (kind === "choice") return select(name, [["", "Not set"], ...choices]);
  if (kind === "list") return textarea(name, { rows: 2, spellcheck: "false" });
  return input(name, kind === "number" || kind === "integer" ? { type: "number", min, max } : {});
}

/** @param {Setting} setting */
function hintFor(setting) {
  const { name, help, kind, limits } = setting;
  const format = { list: "One per line", duration_ms: "Such as 30s or 2m", duration_s: "Such as 1h or 7d" }[kind];
  const defaultShowsFormat = /^\d/.test(setting.default ?? "");
  const sentences = [HELP[name] ?? help, !defaultShowsFormat && format, setting.default && `Default: ${setting.default}`, isOwnerOnly(setting) && "Only an owner may set it"];
  return `${sentences.filter(Boolean).join(". ").replaceAll("`", "")}.${kind === "number" && limits ? ` Limits: ${limits}.` : ""}`;
}

/** @param {Setting} setting */
const isOwnerOnly = ({ limits }) => !isOwner() && Boolean(limits?.includes("only an owner"));

/**
 * @param {Setting} setting
 * @returns {Editor}
 */
function groupEditor(setting) {
  const members = (setting.members ?? []).map(member => ({ member, editor: editorFor(member) }));
  const element = h("div", { class: "fields" }, members.map(({ editor }) => editor.element));
  return {
    element,
    write: value => members.forEach(({ member, editor }) => editor.write(value?.[member.field])),
    read() {
      const values = members.map(({ member, editor }) => /** @type {const} */ ([member, editor.read()]));
      // Switches alone, such as "on demand" without a relay, mean nothing.
      if (values.every(([, value]) => value === null || typeof value === "boolean")) return null;
      const missing = values.findIndex(([member, value]) => member.required && value === null);
      if (missing >= 0) throw new InvalidField(`${labelOf(members[missing].member)} is required.`, members[missing].editor.element.querySelector("[name]"));
      return Object.fromEntries(values.filter(([, value]) => value !== null).map(([member, value]) => [member.field, value]));
    },
  };
}

/**
 * @param {Setting} setting
 * @returns {Editor}
 */
export function editorFor(setting) {
  if (setting.kind === "group") return groupEditor(setting);
  if (setting.kind === "switch") {
    const element = checkbox(setting.name, labelOf(setting), { hint: hintFor(setting) });
    const box = /** @type {HTMLInputElement} */ (element.querySelector("input"));
    box.disabled = isOwnerOnly(setting);
    return { element, read: () => box.checked, write: value => { box.checked = Boolean(value); } };
  }
  const control = controlFor(setting);
  control.disabled = isOwnerOnly(setting);
  return {
    element: field(labelOf(setting), control, { hint: hintFor(setting) }),
    read() {
      const value = control.value.trim() ? parse(setting, control.value.trim()) : null;
      return Array.isArray(value) && value.length === 0 ? null : value;
    },
    write: value => { control.value = valueText(setting, value); },
  };
}
