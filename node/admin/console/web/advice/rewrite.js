// The nodes write their messages for radioctl. This module makes them name pages of the console instead of commands.

import { isLoggedIn } from "../lib/session.js";
import { PHRASES, PLACES, settingPlace } from "./commands.js";

/** The fields of responses that hold a node's messages, as a text or a list of texts. */
const MESSAGE_FIELDS = new Set([
  "advice",
  "cure",
  "delegation_reason",
  "detail",
  "error",
  "help",
  "link_problems",
  "loading_problem",
  "problem",
  "problems",
  "reason",
  "rejected_sources",
  "text",
  "warning",
  "warnings",
]);

/** A command ends at punctuation, or where the sentence goes on with one of these words. */
const PROSE = "and|or|on|to|if|for|as|in|once|again|first|shows|lists|will";
const WORD = String.raw`'[^']*'|[^\s,;()]*[^\s,;().](?:,[^\s,;()]*[^\s,;().])*`;
/** The words that introduce a command, and the command. Users' text is quoted, and stays as it is. */
const COMMAND = new RegExp(
  String.raw`(\b(?:[Rr]un|[Ss]ee|[Uu]se|[Cc]heck|with|from):? |: |\()?(?<!["“])\bradioctl((?: (?!(?:${PROSE})(?![\w-]))(?:${WORD}))+)`,
  "g",
);

/** @param {string} text */
const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * The place that replaces a command, and the same as an instruction. Undefined if the console has no such place.
 * @param {string[]} words
 */
function replacement(words) {
  const [command, subcommand, setting, value] = words;
  const key = PLACES.has(`${command} ${subcommand}`) ? `${command} ${subcommand}` : command;
  const found = PLACES.get(key);
  const place = typeof found === "function" ? found(words.slice(1)) : found;
  if (!place) return undefined;
  if (key !== "cluster" || !setting) return { place, instruction: `use ${place}` };
  const isExample = !value || /^[A-Z,-]+$|example/.test(value);
  const change = subcommand === "unset" ? `reset ${setting}` : `set ${setting}${isExample ? "" : ` to ${value}`}`;
  return { place: settingPlace(setting), instruction: `${change} on ${settingPlace(setting)}` };
}

/**
 * @param {string} whole
 * @param {string | undefined} lead
 * @param {string} command
 * @param {number} offset
 * @param {string} text
 */
function replaceCommand(whole, lead = "", command, offset, text) {
  const found = replacement(command.match(new RegExp(WORD, "g")) ?? []);
  if (!found) return whole;
  const { place, instruction } = found;
  const verb = lead.replace(/:? $/, "");
  if (/^(see|check|from)$/i.test(verb)) return `${verb} ${place}`;
  if (verb === "with") return `on ${place}`;
  if (/^(run|use)$/i.test(verb)) return /^[RU]/.test(verb) ? capitalize(instruction) : instruction;
  if (lead) return lead + instruction;
  const isSubject = /^ [a-z]/.test(text.slice(offset + whole.length));
  const startsSentence = /(^|\. |\n)$/.test(text.slice(0, offset));
  return startsSentence ? capitalize(isSubject ? place : instruction) : place;
}

/**
 * Rewrites a node's message. Commands for which the console has no page stay.
 * @param {string} text
 */
export function forConsole(text) {
  if (!text.includes("radioctl")) return text;
  return PHRASES.reduce((result, [phrase, wording]) => result.replace(phrase, wording), text).replace(
    COMMAND,
    replaceCommand,
  );
}

/**
 * A reviver for `JSON.parse` that rewrites the messages in a response. Somebody who cannot log in needs the commands.
 * @this {object}
 * @param {string} key
 * @param {unknown} value
 */
export function reviveAdvice(key, value) {
  // The reason for a ban is an owner's own text.
  if (!MESSAGE_FIELDS.has(key) || !isLoggedIn() || (key === "reason" && "user_agent" in this)) return value;
  const rewrite = (/** @type {unknown} */ item) => (typeof item === "string" ? forConsole(item) : item);
  return Array.isArray(value) ? value.map(rewrite) : rewrite(value);
}
