// Keeps the player at the mount's delay by playing slightly faster or slower (docs/reference/listening.md).

/** The buffer shrinks between two writes of the node, so it is judged by its peak within this time. */
const DELAY_WINDOW_MS = 3000;
/** A correction starts when the delay is off by this share of the target, and ends when it is off by less than `DELAY_REACHED_S`. */
const DELAY_TOLERANCE = 0.15,
  DELAY_REACHED_S = 0.15;
/** The change of speed. Browsers keep the pitch. It is doubled while the delay is more than `DELAY_FAR_S` too long. */
const SPEED_STEP = 0.04,
  DELAY_FAR_S = 5;

// eslint-disable-next-line no-unused-vars -- The node joins this file with sound.js, which uses the class.
class DelayControl {
  #media;
  /** @type {{sinceMs: number, peakS: number} | null} */
  #window = null;

  /** @param {HTMLMediaElement} media */
  constructor(media) {
    this.#media = media;
  }

  /**
   * Call it after each segment that was added to the buffer.
   * @param {number} bufferedS
   * @param {number} targetS
   */
  update(bufferedS, targetS) {
    this.#window ??= { sinceMs: performance.now(), peakS: 0 };
    this.#window.peakS = Math.max(this.#window.peakS, bufferedS);
    if (performance.now() - this.#window.sinceMs < DELAY_WINDOW_MS) return;
    const excessS = this.#window.peakS - targetS,
      direction = Math.sign(excessS);
    this.#window = null;
    const isCorrecting = Math.sign(this.#media.playbackRate - 1) === direction;
    const isOff = Math.abs(excessS) > (isCorrecting ? DELAY_REACHED_S : DELAY_TOLERANCE * targetS);
    const speed = isOff ? 1 + direction * SPEED_STEP * (excessS > DELAY_FAR_S ? 2 : 1) : 1;
    if (speed !== this.#media.playbackRate) this.#media.playbackRate = speed;
  }
}
