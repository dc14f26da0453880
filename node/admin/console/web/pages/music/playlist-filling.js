// Adds tracks to a playlist, without undoing what somebody else changes at the same time.

import { ApiError, api, apiPath, errorText } from "../../lib/api.js";
import { formatNumber } from "../../lib/format.js";

/** @typedef {{name: string, mode: "create" | "replace" | "append", mount: string}} Target */

const TRACKS_MAX = 10_000;
/** A node accepts 256 KiB of JSON. The rest is for the playlist's name and the field names. */
const CONTENT_BYTES_MAX = 250_000;
const ATTEMPTS = 3;
const STALE = 412;

/** @param {unknown} value */
const jsonBytes = value => new TextEncoder().encode(JSON.stringify(value)).length;

/**
 * The first entries that fit into one request beside the content that stays; at least one.
 * @param {string[]} entries
 * @param {object} kept
 */
export function firstBatch(entries, kept) {
  let room = CONTENT_BYTES_MAX - jsonBytes(kept);
  const count = entries.findIndex(entry => (room -= jsonBytes(entry) + 1) < 0);
  return count < 0 ? entries : entries.slice(0, Math.max(1, count));
}

/**
 * Sends as many of the entries as one request holds. `reply` is null if the playlist would have stayed empty.
 * @param {Target} target
 * @param {string[]} entries
 */
async function sendBatch({ name, mode, mount }, entries) {
  const path = apiPath("playlists", name);
  for (let attempt = 1; ; attempt++) {
    const stored = mode === "create" ? null : await api.read(path);
    const { tracks, folders } = stored && mode === "append" ? stored.data : { tracks: [], folders: [] };
    const [listed, batch] = [new Set(tracks), firstBatch(entries, { tracks, folders })];
    if (tracks.length + entries.filter(entry => !listed.has(entry)).length > TRACKS_MAX)
      throw new Error(`A playlist can list at most ${formatNumber(TRACKS_MAX)} tracks. Give it folders instead.`);
    const content = { tracks: [...tracks, ...batch.filter(entry => !listed.has(entry))], folders, skip_unknown: true };
    try {
      const reply = await (stored
        ? api.patch(path, { content }, { etag: stored.etag })
        : api.post("playlists", { name, mount, content }));
      return { batch, reply, added: (reply.playlist?.tracks.length ?? 0) - tracks.length };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.advice?.action === "add_tracks") return { batch, reply: null, added: 0 };
      if (error.status !== STALE) throw error;
      if (attempt === ATTEMPTS)
        throw new Error(`Somebody else keeps changing ${name}. Try again in a moment.`, { cause: error });
    }
  }
}

/**
 * Resolves to the number of added tracks, and the node's warnings about those that it left out.
 * @param {Target} target
 * @param {string[]} entries Ids, or the entries of an M3U or PLS file. An id that the playlist has is not added again.
 */
export async function fillPlaylist(target, entries) {
  const result = { added: 0, warnings: /** @type {string[]} */ ([]) };
  let { mode } = target;
  for (let rest = entries; rest.length > 0;) {
    const { batch, reply, added } = await sendBatch({ ...target, mode }, rest).catch(cause => {
      if (result.added === 0) throw cause;
      throw new Error(
        `Only the first ${formatNumber(result.added)} tracks were added to ${target.name}. ${errorText(cause)}`,
        { cause },
      );
    });
    if (reply) mode = "append";
    result.added += added;
    result.warnings.push(
      ...(reply?.warnings ?? [`${formatNumber(batch.length)} entries were left out, starting with ${batch[0]}`]),
    );
    rest = rest.slice(batch.length);
  }
  if (mode === "append") return result;
  throw new Error(
    `No entry matches a track that this playlist may play. The first is ${entries[0]}. Add the music first, and check which mount it belongs to.`,
  );
}
