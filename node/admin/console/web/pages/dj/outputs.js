// The media elements that play a DJ's tracks. WebKit lets an element play only if a click or a key press has started
// it once, so the list reuses a few elements: https://webkit.org/blog/7734/

/** Enough for the tracks that are loaded ahead, the playing one, and those that fade out. */
const PREPARED = 8;

/**
 * @typedef {object} Output
 * @property {HTMLAudioElement} audio
 * @property {MediaElementAudioSourceNode} source An element can have only one, for its whole life.
 * @property {boolean} isTaken
 * @property {boolean} isUnlocked
 */

export class Outputs {
  #context;
  /** @type {Output[]} */
  #all = [];

  /** @param {AudioContext} context */
  constructor(context) {
    this.#context = context;
    while (this.#all.length < PREPARED) this.#add();
  }

  /** Clear `isTaken` to give it back. */
  take() {
    const output = this.#all.find(it => !it.isTaken) ?? this.#add();
    output.isTaken = true;
    return output;
  }

  /** Call it during a click or a key press. */
  unlock() {
    for (const { audio } of this.#all.filter(it => !it.isUnlocked && it.audio.paused)) {
      // The pause rejects the promise.
      audio.play().catch(() => {});
      audio.pause();
    }
  }

  #add() {
    const audio = new Audio();
    const source = new MediaElementAudioSourceNode(this.#context, { mediaElement: audio });
    const output = { audio, source, isTaken: false, isUnlocked: false };
    audio.addEventListener("play", () => (output.isUnlocked = true), { once: true });
    this.#all.push(output);
    return output;
  }
}
