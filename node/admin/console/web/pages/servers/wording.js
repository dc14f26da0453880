// Describes nodes and copies in plain words, for the overview and the Servers page.

import { h } from "../../lib/dom.js";
import { formatBytes, formatDuration, plural } from "../../lib/format.js";
import { badge } from "../../lib/ui.js";
import { capitalized } from "../../lib/words.js";

const ROLES = new Map([
  ["leader", "Serves listeners, saves changes"],
  ["voter", "Serves listeners, saves changes"],
  ["learner", "Serves listeners"],
  ["joining", "Joining"],
]);

/** @param {Api.NodeInfo} node */
export const isUnreachable = node => node.state === "silent";

/**
 * Whether the responding server has just started, and has not heard from this one yet.
 * @param {Api.NodeInfo} node
 */
export const isUnknown = node => node.state === "unknown";

/** @param {Api.NodeInfo} node */
export const roleText = node => ROLES.get(node.role) ?? node.role;

/** @param {Api.NodeInfo} node */
export function stateBadge(node) {
  if (isUnreachable(node)) return badge("Unreachable", "bad");
  if (isUnknown(node)) return badge("Not known yet", "info");
  return node.state === "drained" ? badge("Out of service", "info") : badge("Up", "ok");
}

/**
 * Whether the cluster can lose a server, and what to do if it cannot.
 * @param {Api.ClusterStatus} status
 * @returns {{tone: "ok" | "warn" | "bad", value: string, hint: string}}
 */
export function faultTolerance({ quorum, can_lose, voters, voters_spare, data, nodes }) {
  if (can_lose === 0 && nodes.some(isUnknown))
    return { tone: "warn", value: "Not known yet", hint: "This server has just started" };
  if (!quorum)
    return {
      tone: "bad",
      value: "Too few servers",
      hint: "Changes must wait until more than half of them are reachable",
    };
  if (can_lose > 0)
    return {
      tone: "ok",
      value: `Can lose ${plural(can_lose, "server")}`,
      hint: "The station would stay on air, and accept changes",
    };
  if (voters_spare > 0) {
    const lacksCopy = data.some(({ copies }) => (copies ?? 0) < 2);
    const hint = lacksCopy ? "Some data has no second copy yet" : "No second server is ready to encode the music";
    return { tone: "warn", value: "No spare server", hint };
  }
  const hint = [
    "Add two more servers to survive a failure",
    "The station would stay on air, but changes need a third server",
  ][voters - 1];
  return { tone: "warn", value: "No spare server", hint: hint ?? "Bring back the missing servers" };
}

/** @param {Api.DataInfo} data */
export const dataName = ({ name }) => capitalized(name);

/** @param {Api.DataInfo} data */
export function copiesText({ copies, wanted_copies, lacking_bytes, repair_s }) {
  if (copies === null) return "Counting the copies";
  if (copies >= wanted_copies) return copies === 1 ? "Stored on 1 server" : `Stored on at least ${copies} servers`;
  const part = lacking_bytes ? formatBytes(lacking_bytes) : "A part";
  const state = copies === 0 ? "is on no reachable server" : `is stored on only ${copies} of ${wanted_copies} servers`;
  return `${part} ${state}${repair_s ? `. Copying takes about ${formatDuration(1000 * repair_s)} more` : ""}`;
}

/** @param {Api.BackupInfo | null} backup */
export const backupText = backup =>
  backup ? `${formatDuration(1000 * backup.age_s)} ago, to ${backup.place}` : "None";

/**
 * The step of a running backup or removal, with a bar.
 * @param {Api.OperationState} operation
 * @param {string} label
 */
export function progressOf({ step, percent }, label) {
  const text = step ? capitalized(step) : "Starting";
  return [
    h("div", { class: "small" }, percent === null ? text : `${text}: ${percent} %`),
    h("progress", { class: "servers-progress", max: 100, value: percent, "aria-label": label }),
  ];
}
