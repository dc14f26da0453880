// Places the numbered stream's video segments on a media element's timeline (docs/streaming/player.md).

/** @typedef {{start_s: number, key_frame: boolean}} VideoSegment */

/** Times that differ by less than this are equal. It is shorter than any picture. */
const TIME_TOLERANCE_S = 0.002;
/** Browsers stop up to this long before the end of the buffered video. */
const STALL_MARGIN_S = 0.5;
/** Played video is kept for this long, because the decoder may still read it. */
const VIDEO_BEHIND_S = 2;

// eslint-disable-next-line no-unused-vars -- The node joins this file with sound.js, which uses the class.
class VideoTimeline {
  #offsetS = 0;
  /** The element's times of the buffered key frames. @type {number[]} */
  #keyFramesS = [];
  #media;

  /** @param {HTMLMediaElement} media */
  constructor(media) {
    this.#media = media;
  }

  /**
   * Returns the segment's `timestampOffset`. It changes after a failover, because each response has its own timeline.
   * Both tracks get the same offset, so sound and picture stay in sync.
   * @param {VideoSegment} segment
   * @param {number} endS The element's time at which the previous segment ends.
   */
  place({ start_s, key_frame }, endS) {
    if (Math.abs(start_s + this.#offsetS - endS) > TIME_TOLERANCE_S) this.#offsetS = endS - start_s;
    if (key_frame) this.#keyFramesS.push(endS);
    return this.#offsetS;
  }

  /**
   * Returns the time up to which played video can be removed now, or 0. It lies just before a key frame, because a
   * browser also removes every picture that depends on a removed one.
   */
  takePlayed() {
    const played = this.#keyFramesS.filter(timeS => timeS < this.#media.currentTime - VIDEO_BEHIND_S).length;
    if (played < 2) return 0;
    this.#keyFramesS.splice(0, played - 1);
    return Math.max(0, this.#keyFramesS[0] - TIME_TOLERANCE_S);
  }

  /** Jumps over a gap in either track, at which a browser would wait forever. */
  skipGap() {
    const { buffered, currentTime, readyState } = this.#media;
    if (readyState > HTMLMediaElement.HAVE_CURRENT_DATA) return;
    for (let index = 0; index < buffered.length; index++) {
      if (buffered.start(index) > currentTime) {
        this.#media.currentTime = buffered.start(index) + TIME_TOLERANCE_S;
        return;
      }
      if (buffered.end(index) > currentTime + STALL_MARGIN_S) return;
    }
  }
}
