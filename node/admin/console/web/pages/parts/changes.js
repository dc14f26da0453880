// Describes the entries of the audit log. Their stored texts never change, so the console words them.

import { capitalized } from "../../lib/words.js";
import { settingLabel } from "../settings/sections.js";

/** The log describes these changes only as stored keys. Webhooks and alerts have URLs that may be secret. */
const STORED_KEYS = [
  { prefix: "autoradio/cluster/hooks", text: "Webhooks changed" },
  { prefix: "autoradio/cluster/alerts", text: "Alerts changed" },
  { prefix: "autoradio/jobs/operations/backup", text: "Backup started" },
  { prefix: "autoradio/jobs/operations/restore", text: "Copy of restored audio started" },
  { prefix: "autoradio/jobs/operations/removal/", text: "Removal of a server started" },
  { prefix: "autoradio/jobs/", text: "Background task changed" },
];
const SERVER_KEYS = "autoradio/members/";
const SHOW_ID = / of show [\da-f]{16}/g;
/** Plain words by stored action. Their values before and after mean nothing to a station. */
const ACTIONS = new Map([
  ["source lease created", "Source put on air"],
  ["source lease changed", "Source replaced"],
  ["source lease deleted", "Source disconnected"],
  ["member created", "Server added"],
  ["member changed", "Server changed"],
  ["member deleted", "Server removed"],
  ["join token made", "Command to add a server created"],
  ["join token revoked", "Command to add a server revoked"],
  ["auth enabled", "Login for other programs turned on"],
  ["auth disabled", "Login for other programs turned off"],
]);

const LEFT_THE_BIN = /taken from the bin$/;
const WRITTEN = / (created|changed|written)$/;

/**
 * The log records that an item left the bin, but not why. If it was restored, the same command also wrote it.
 * @param {Api.AuditEntry[]} entries The whole log.
 */
export function withBinOutcomes(entries) {
  /** @param {Api.AuditEntry} entry */
  const command = ({ at_ms, who }) => `${at_ms} ${who}`;
  /** @param {RegExp} pattern */
  const commandsWith = pattern => new Set(entries.filter(({ action }) => pattern.test(action)).map(command));
  const [removals, writes] = [commandsWith(LEFT_THE_BIN), commandsWith(WRITTEN)];
  return entries.flatMap(entry => {
    if (!removals.has(command(entry))) return [entry];
    if (!LEFT_THE_BIN.test(entry.action)) return WRITTEN.test(entry.action) ? [] : [entry];
    const outcome = writes.has(command(entry)) ? "restored from the bin" : "deleted for good";
    return [{ ...entry, action: entry.action.replace(LEFT_THE_BIN, outcome) }];
  });
}

/**
 * What happened, to which thing, and whether the values before and after are worth showing.
 * @param {{action: string, target: string}} entry
 */
export function describeChange({ action, target }) {
  const stored = STORED_KEYS.find(({ prefix }) => target.startsWith(prefix));
  if (stored) return { what: stored.text, subject: "", hasValues: false };
  const plain = ACTIONS.get(action);
  if (plain) {
    const subject = action.startsWith("join") ? "" : target.replace(SERVER_KEYS, "");
    return { what: plain, subject, hasValues: action === "member changed" };
  }
  const subject = action === "setting changed" ? settingLabel(target) : target.replaceAll(SHOW_ID, "");
  // An operator's permissions are ranges of stored keys, which follow from the role's name.
  const hasValues = !(action.startsWith("permission ") && target.startsWith("operator:"));
  return { what: capitalized(action), subject, hasValues };
}

/**
 * One line, such as "Source disconnected: /live.mp3".
 * @param {{action: string, target: string}} entry
 */
export function changeText(entry) {
  const { what, subject } = describeChange(entry);
  return subject ? `${what}: ${subject}` : what;
}
