// Sends a large file in chunks.

import { ApiError, errorText } from "../../lib/api.js";
import { formatBytes } from "../../lib/format.js";

const CHUNK_BYTES = 1 << 20;
const RETRY_DELAY_MS = 3000;
/** No response, a timeout, a proxy without a node, or no majority. */
const TEMPORARY_STATUSES = [0, 408, 502, 503, 504];

/**
 * Sends the parts of a file that the node lacks. Repeating a request is safe, so it waits out a failover.
 * @template {{state: string, offset: number}} Reply
 * @param {{file: File, path: string}} upload
 * @param {(chunk: Blob, query: {bytes: number, key: string, offset: number}) => Promise<Reply>} post
 * @param {(text: string, sentBytes?: number) => void} report
 * @returns {Promise<Reply>} The last reply.
 */
export async function sendInChunks({ file, path }, post, report) {
  if (file.size === 0) throw new Error("The file is empty.");
  // Browsers cannot hash a large file.
  const key = `${path} ${file.size} ${file.lastModified}`;
  for (let offset = 0, bytes = 0; ;) {
    // Reading first tells a file that has vanished from a network failure.
    const chunk = new Blob([await file.slice(offset, offset + bytes).arrayBuffer()]);
    try {
      const reply = await post(chunk, { bytes: file.size, key, offset });
      if (reply.state !== "receiving" && reply.state !== "measuring") return reply;
      [offset, bytes] = [reply.offset, reply.state === "receiving" ? CHUNK_BYTES : 0];
      report(bytes ? `${formatBytes(offset)} of ${formatBytes(file.size)}` : "Measuring the loudness…", offset);
    } catch (error) {
      if (!(error instanceof ApiError && TEMPORARY_STATUSES.includes(error.status))) throw error;
      report(`Waiting to continue. ${error.status ? errorText(error) : "The server did not respond."}`);
      await new Promise(resolve => setTimeout(resolve, RETRY_DELAY_MS));
    }
  }
}
