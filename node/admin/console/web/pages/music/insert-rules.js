// The rules by which inserts play. Converts between a playlist's settings and the one rule that its form shows.

/** @typedef {Partial<Api.PlaylistSettings>} Settings */
/**
 * @typedef {object} Rule
 * @property {keyof Settings} field
 * @property {string} choice
 * @property {boolean} isTimed
 * @property {{label: string, hint?: string, initial: string, attributes: import("../../lib/dom.js").Attributes}} [input]
 * @property {(text: string) => unknown} parse
 * @property {(value: any) => string} format
 */

const MINUTE_MS = 60_000;
const NUMBER = { parse: Number, format: String };
const LIST = {
  parse: (/** @type {string} */ text) =>
    text
      .split(/[,;]/)
      .map(item => item.trim())
      .filter(Boolean),
  format: (/** @type {string[]} */ items) => items.join(", "),
};
/** A list of nothing but separators would silently turn the inserts into songs. */
const HAS_AN_ITEM = String.raw`.*[^,;\s].*`;

/** @type {Rule[]} */
export const RULES = [
  {
    field: "jingle_every_songs",
    choice: "Inserts, after a number of tracks",
    isTimed: false,
    input: { label: "Tracks between inserts", initial: "4", attributes: { type: "number", min: 1, max: 1000 } },
    ...NUMBER,
  },
  {
    field: "insert_every_ms",
    choice: "Inserts, every few minutes",
    isTimed: true,
    input: {
      label: "Minutes between inserts",
      hint: "They count from the start of its times, or from midnight.",
      initial: "20",
      attributes: { type: "number", min: 1, max: 1440, step: "any" },
    },
    parse: text => Math.round(Number(text) * MINUTE_MS),
    format: ms => String(ms / MINUTE_MS),
  },
  {
    field: "jingle_at_minute",
    choice: "Inserts, once an hour",
    isTimed: true,
    input: { label: "Minute of the hour", initial: "0", attributes: { type: "number", min: 0, max: 59 } },
    ...NUMBER,
  },
  {
    field: "insert_at_minutes",
    choice: "Inserts, several times an hour",
    isTimed: true,
    input: {
      label: "Minutes of each hour",
      hint: "Separate them with commas, such as 0, 20, 40.",
      initial: "0, 30",
      attributes: { pattern: HAS_AN_ITEM },
    },
    ...LIST,
  },
  {
    field: "insert_at_times",
    choice: "Inserts, at times of the day",
    isTimed: true,
    input: {
      label: "Times of the day",
      hint: "Separate them with commas, such as 08:15, 11:59:50.",
      initial: "",
      attributes: { pattern: HAS_AN_ITEM },
    },
    ...LIST,
  },
  {
    field: "insert_in_clocks",
    choice: "Inserts, only as a step of a clock",
    isTimed: false,
    parse: () => true,
    format: () => "",
  },
];

/**
 * The rule that the settings have, with the text for its input. Null for a playlist of songs.
 * @param {Settings} settings
 */
export function storedRule(settings) {
  const rule = RULES.find(({ field }) => {
    const value = settings[field];
    return Array.isArray(value) ? value.length > 0 : typeof value === "number" || value === true;
  });
  return rule ? { rule, text: rule.format(settings[rule.field]) } : null;
}

/**
 * The settings of all rules, in which only the chosen one has a value.
 * @param {string} chosen A rule's field, or "" for songs.
 * @param {string} text
 * @returns {Settings}
 */
export const ruleSettings = (chosen, text) =>
  Object.fromEntries(RULES.map(({ field, parse }) => [field, field === chosen ? parse(text) : null]));
