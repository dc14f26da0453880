// Rewords a node's messages. They are also written for radioctl and for programs, which know the stored names.

import { formatDateTime } from "./format.js";
import { keyText } from "./words.js";

/** Quoted text, URLs and paths are the user's own words. */
const OWN_WORDS = /("[^"]*"|“[^”]*”|\S*\/\S*)/;
const STORE_KEY = /(?<=^|\s)autoradio\/\S+: /g;
/** A name of several words, unless it is a part of a file's name, a host's name or an address. */
const NAME = /(?<![\w.@-])[a-z]+(?:[_-][a-z]+)+(?![\w@-]|\.\w)/g;
const UNIT = /_(ms|s|db|hz|bytes|kbit_per_s)$/;
const ID = /\b(no )?(track|show|episode|download|upload|item) [\da-f]{16}\b/g;
const UTC_TIME = /\b(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::[\d.]+)?(?:Z| UTC)\b/g;

/**
 * Replaces field names, store keys, ids and times in UTC.
 * @param {string} text
 * @param {Map<string, string>} [labels] The labels of a form's fields, by their names.
 */
export function plainWords(text, labels = new Map()) {
  /** @param {string} name */
  const label = name => labels.get(name) ?? (UNIT.test(name) ? `“${keyText(name.replace(UNIT, ""))}”` : name);
  /** @param {string} part */
  const reword = part =>
    part
      .replace(NAME, label)
      .replace(ID, (_, no, noun) => (no ? `no such ${noun}` : noun))
      .replace(UTC_TIME, (_, date, time) => formatDateTime(Date.parse(`${date}T${time}Z`)));
  const parts = text.replace(STORE_KEY, "").split(OWN_WORDS);
  return parts.map((part, index) => (index % 2 === 0 ? reword(part) : part)).join("");
}

/**
 * Leaves out the clauses that name a command of radioctl. The first clause stays, because it has the reason.
 * @param {string} text
 */
export function withoutCommands(text) {
  const [reason, ...clauses] = text.split(/(?=; |\. [A-Z])/);
  return reason + clauses.filter(clause => !/\bradioctl [a-z-]/.test(clause)).join("");
}
