// Decides which of the chosen files are uploaded, and sums up the results.

import { formatNumber, plural } from "../../lib/format.js";

/** @typedef {{file: File, path: string}} Found `path` starts with the chosen folder, if there is one. */
/** @typedef {"hidden" | "unsupported" | "other"} SkipReason "other" is a file without audio. */
/** @typedef {"added" | "replaced" | "duplicate" | "failed" | "cancelled" | SkipReason} Outcome */

const AUDIO_NAME = /\.(mp[234]|aac|m4[ab]|og[ga]|opus|flac|webm|wav|aif[fc]?|mk[av]|ts)$/i;
const UNSUPPORTED_NAME = /\.(wma|ape|wv|mpc|tta|tak|shn|dsf|dff|caf|ac3|dts|amr|au|ra|m4p|spx|w64|mid|mod)$/i;
/** A title may start with an ellipsis. The named folders hold a file server's deleted files and snapshots. */
const HIDDEN_NAME = /^(\.(?!\.\.)|(\$recycle\.bin|[@#]recycle|#snapshot|@eadir|lost\+found)$)/i;

/**
 * Folders also hold pictures, playlists and hidden files. A file that the user chose by itself is always tried.
 * @param {{file: {type: string}, path: string}} found
 * @returns {SkipReason | null}
 */
export function skipReason({ file, path }) {
  const names = path.split("/").slice(1);
  const name = names.at(-1);
  if (name === undefined) return null;
  // macOS keeps a file's attributes under such a name.
  if (name.startsWith("._")) return "other";
  if (AUDIO_NAME.test(name)) return names.some(part => HIDDEN_NAME.test(part)) ? "hidden" : null;
  const hasAudioType = file.type.startsWith("audio/") && !/\.(m3u8?|pls|cue)$/i.test(name);
  return hasAudioType || UNSUPPORTED_NAME.test(name) ? "unsupported" : "other";
}

/**
 * @param {(outcome: Outcome) => number} count
 * @param {number} left The files that wait, or are being sent.
 */
export function uploadSummary(count, left) {
  const skippedAudio = count("hidden") + count("unsupported");
  const parts = [
    (count("added") > 0 || count("replaced") === 0) && `Added ${plural(count("added"), "track")}.`,
    count("replaced") && `Replaced the audio of ${plural(count("replaced"), "track")}.`,
    count("duplicate") && `Skipped ${plural(count("duplicate"), "duplicate")}.`,
    skippedAudio && `Skipped ${plural(skippedAudio, "audio file")}.`,
    count("other") && `Skipped ${plural(count("other"), "file")} without audio.`,
    count("failed") && `${plural(count("failed"), "file")} failed.`,
    count("cancelled") && `Cancelled ${plural(count("cancelled"), "file")}.`,
    left && `${formatNumber(left)} to go.`,
  ];
  return parts.filter(Boolean).join(" ");
}
