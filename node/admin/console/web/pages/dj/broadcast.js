// Sends the mixer's audio to the mount, and moves to another node when the node in use dies or hangs.

import { failOver, nodeBase, useNode } from "../../lib/connection.js";
import { session } from "../../lib/session.js";

/** @typedef {"off" | "connecting" | "waiting" | "on_air" | "reconnecting"} State */
/** @typedef {{reason: string, retry: boolean}} Ending */

const FORMATS = ["audio/webm;codecs=opus", "audio/ogg;codecs=opus"];
const BITS_PER_S = 128_000;
const CHUNK_MS = 250;
/** Covers the handshake, and the time that a node needs to take the mount over from a dead node. */
const CONNECT_TIMEOUT_MS = 8000;
/** A node sends a message every second. A dead machine closes no connection, so only this timeout detects it. */
const MESSAGE_TIMEOUT_MS = 4000;
/** Three seconds of unsent audio show that the uplink is too slow. */
const CONGESTED_BYTES = (3 * BITS_PER_S) / 8;
/** A show that has never started is given up after this many attempts. One that has started is never given up. */
const FIRST_ATTEMPTS = 3;
/** A connection that has lasted for this many messages has passed the node's checks of its audio. */
const ESTABLISHED_MESSAGES = 5;
const RETRY_STEP_MS = 500;
const RETRY_MAX_MS = 3000;

/** The format in which this browser can record, if any. */
export function recordingFormat() {
  return "MediaRecorder" in window ? FORMATS.find(format => MediaRecorder.isTypeSupported(format)) : undefined;
}

/** One show. Fires `change` when `state`, `problem`, `silence` or `isCongested` changes. */
export class Broadcast extends EventTarget {
  /** @type {State} */
  state = "off";
  /** Why the last connection ended, or "". */
  problem = "";
  isCongested = false;
  #silence = "";
  #stopped = new AbortController();
  #hasStarted = false;
  #failures = 0;
  #otherNodesTried = 0;

  /** Why the input has no sound, such as "no track is playing", or "". */
  get silence() {
    return this.#silence;
  }

  set silence(silence) {
    if (silence === this.#silence) return;
    this.#silence = silence;
    this.dispatchEvent(new Event("change"));
  }

  /**
   * Resolves when the show has ended.
   * @param {MediaStream} audio
   */
  async run(audio) {
    const { signal } = (this.#stopped = new AbortController());
    [this.#hasStarted, this.#failures] = [false, 0];
    this.#update("connecting", "");
    for (let node = nodeBase(); !signal.aborted; node = this.#nodeAfter(node)) {
      const { reason, retry } = await this.#connect(node, audio, signal);
      if (signal.aborted) return;
      this.#failures += 1;
      if (!retry || (!this.#hasStarted && this.#failures >= FIRST_ATTEMPTS)) return this.#update("off", reason);
      this.#update(this.#hasStarted ? "reconnecting" : "connecting", reason);
      // The check also ends the page if the session has ended.
      failOver();
      await new Promise(resolve => setTimeout(resolve, Math.min(RETRY_MAX_MS, (this.#failures - 1) * RETRY_STEP_MS)));
    }
  }

  stop() {
    this.#stopped.abort();
    this.#update("off", "");
  }

  /**
   * @param {State} state
   * @param {string} problem
   */
  #update(state, problem, isCongested = false) {
    if (state === this.state && problem === this.problem && isCongested === this.isCongested) return;
    Object.assign(this, { state, problem, isCongested });
    this.dispatchEvent(new Event("change"));
  }

  /**
   * Prefers the node that the console uses, because behind a proxy the other nodes may not be reachable.
   * @param {string} failed
   */
  #nodeAfter(failed) {
    if (nodeBase() !== failed) return nodeBase();
    const origins = session().nodes.map(url => new URL(url).origin);
    // A page that was loaded over HTTPS must not open an unencrypted WebSocket.
    const others = origins.filter(node => node !== failed && node.startsWith(location.protocol));
    return others[this.#otherNodesTried++ % others.length] ?? failed;
  }

  /**
   * Sends audio to one node until the connection ends or the signal aborts.
   * @param {string} node
   * @param {MediaStream} audio
   * @param {AbortSignal} signal
   * @returns {Promise<Ending>}
   */
  async #connect(node, audio, signal) {
    // Each connection needs its own recorder, because a stream must begin with its headers.
    const recorder = new MediaRecorder(audio, { mimeType: recordingFormat(), audioBitsPerSecond: BITS_PER_S });
    const socket = new WebSocket(`${node.replace(/^http/, "ws")}/api/v1/dj/live`, [
      "autoradio",
      `ticket.${session().ticket}`,
    ]);
    const finished = new AbortController();
    const options = { signal: finished.signal };
    let [timer, messages] = [0, 0];
    recorder.addEventListener("dataavailable", ({ data }) => socket.readyState === WebSocket.OPEN && socket.send(data));
    /** @type {Ending} */
    const ending = await new Promise(resolve => {
      /** @param {string} reason */
      const fail = reason => resolve({ reason, retry: true });
      /** @param {number} timeoutMs */
      const expectMessage = timeoutMs => {
        clearTimeout(timer);
        timer = window.setTimeout(fail, timeoutMs, "the server did not respond");
      };
      expectMessage(CONNECT_TIMEOUT_MS);
      signal.addEventListener("abort", () => resolve({ reason: "", retry: false }), options);
      recorder.addEventListener("error", () => fail("the browser stopped recording"), options);
      socket.addEventListener(
        "close",
        () =>
          fail(
            messages
              ? "the connection to the server broke"
              : "the server did not accept the connection; a proxy or firewall may block WebSockets",
          ),
        options,
      );
      socket.addEventListener(
        "message",
        ({ data }) => {
          const message = JSON.parse(data);
          if (message.state === "ended") return resolve(message);
          expectMessage(MESSAGE_TIMEOUT_MS);
          if (++messages === 1) {
            recorder.start(CHUNK_MS);
            // Titles and downloads follow at once. During a download, the console needs long to give up a hung node.
            if (this.#hasStarted) useNode(node);
          }
          // Do not show the short wait in which the first audio is converted.
          if (message.state === "waiting" && messages < ESTABLISHED_MESSAGES) return;
          [this.#hasStarted, this.#failures] = [true, 0];
          this.#update(message.state, "", socket.bufferedAmount > CONGESTED_BYTES);
        },
        options,
      );
    });
    finished.abort();
    clearTimeout(timer);
    if (recorder.state === "inactive") socket.close();
    // Close after the recorder's last chunk, so that the last words are sent.
    recorder.addEventListener("stop", () => socket.close());
    recorder.stop();
    return ending;
  }
}
