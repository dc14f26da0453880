// Keeps the mount's title, and with it the play log, in step with the DJ's music.

/** @typedef {Api.Operations["PUT dj/title"]["body"]} Title */

const RETRY_MS = 1000;

/**
 * The title while nothing plays is empty, which ends the last track in the play log.
 * @param {import("./running-order.js").RunningOrder} order
 * @returns {Title}
 */
export function titleOf({ current, isPlaying }) {
  if (!current || !isPlaying) return { title: "" };
  const { tags } = current.entry;
  return { title: [tags.artist, tags.title].filter(Boolean).join(" - "), tags, play_id: current.id };
}

/** Sends one title at a time, so that they arrive in order. Fires `change` when `problem` changes. */
export class Titles extends EventTarget {
  /** Why the newest title has not arrived, if it has not. @type {unknown} */
  problem;
  /** @type {Title | undefined} */
  #wanted;
  #followed = JSON.stringify({ title: "" });
  #state = "off";
  #isDue = false;
  #isSending = false;
  #put;

  /** @param {(title: Title) => Promise<unknown>} put */
  constructor(put) {
    super();
    this.#put = put;
  }

  /**
   * Takes the title of the music. One that the DJ has typed stays until the music changes.
   * @param {Title} title
   */
  follow(title) {
    if (JSON.stringify(title) === this.#followed) return;
    this.#followed = JSON.stringify(title);
    this.#want(title);
  }

  /**
   * Sets a title that the DJ has typed. That works off air too, for an encoder.
   * @param {string} title
   */
  async type(title) {
    await this.#put({ title });
    this.#want({ title });
  }

  /**
   * The title is sent again with each new connection, because a dead server may not have passed it on.
   * @param {import("./broadcast.js").State} state
   */
  setState(state) {
    if (state === this.#state) return;
    this.#state = state;
    if (state === "off") this.#report(undefined);
    if (this.#wanted) this.#want(this.#wanted);
  }

  /** @param {Title} title */
  #want(title) {
    this.#wanted = title;
    this.#isDue = true;
    if (!this.#isSending) this.#send();
  }

  async #send() {
    this.#isSending = true;
    // Music that the DJ tries out off air must not replace the title of their encoder.
    while (this.#isDue && this.#wanted && ["waiting", "on_air"].includes(this.#state)) {
      this.#isDue = false;
      try {
        await this.#put(this.#wanted);
        this.#report(undefined);
      } catch (error) {
        this.#isDue = true;
        if (this.#state === "on_air") this.#report(error);
        await new Promise(resolve => setTimeout(resolve, RETRY_MS));
      }
    }
    this.#isSending = false;
  }

  /** @param {unknown} problem */
  #report(problem) {
    if (problem === this.problem) return;
    this.problem = problem;
    this.dispatchEvent(new Event("change"));
  }
}
