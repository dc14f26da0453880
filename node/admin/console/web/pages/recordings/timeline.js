// The stored audio of a period as a bar, with a slider that selects a time.

import { h, patch } from "../../lib/dom.js";
import { formatTime, zonedParts } from "../../lib/format.js";

/** @typedef {import("./player.js").Range} Range */

const MINUTE_MS = 60_000;
const TICKS_MAX = 8;
const TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240];
/** The arrow keys move by this share of the period. */
const KEY_STEPS = 200;

/** @param {number} ms */
export function formatSecond(ms) {
  return `${formatTime(ms)}:${String(zonedParts(ms).second).padStart(2, "0")}`;
}

/** @param {Range} period */
function ticks({ from_ms: fromMs, until_ms: untilMs }) {
  const minutes = TICK_MINUTES.find(step => step * MINUTE_MS * TICKS_MAX >= untilMs - fromMs) ?? 240;
  // Every zone's offset is a multiple of 15 minutes.
  const strideMs = (minutes < 15 ? 1 : 15) * MINUTE_MS;
  const times = [];
  for (let ms = Math.ceil(fromMs / strideMs) * strideMs; ms < untilMs; ms += strideMs) {
    const { hour, minute } = zonedParts(ms);
    if ((hour * 60 + minute) % minutes === 0) times.push(ms);
  }
  return times;
}

export class Timeline {
  #slider = h("input", { type: "range", "aria-label": "Position", step: 1000 });
  #track = h("div", { class: "recordings-track", "aria-hidden": true });
  #axis = h("div", { class: "time-axis", "aria-hidden": true });
  element = h("div", {}, h("div", { class: "recordings-timeline" }, this.#track, this.#slider), this.#axis);
  #isDragged = false;

  /** @param {{onMove: (ms: number) => void, onSeek: (ms: number) => void}} listeners */
  constructor({ onMove, onSeek }) {
    const slider = this.#slider;
    slider.addEventListener("input", () => {
      this.#isDragged = true;
      onMove(this.timeMs);
    });
    slider.addEventListener("change", () => onSeek(this.timeMs));
    for (const type of ["change", "pointerup", "blur"])
      slider.addEventListener(type, () => {
        this.#isDragged = false;
      });
    slider.addEventListener("keydown", event => {
      const direction = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key];
      if (!direction) return;
      event.preventDefault();
      this.show(this.timeMs + direction * Math.max(1000, (Number(slider.max) - Number(slider.min)) / KEY_STEPS));
      onSeek(this.timeMs);
    });
  }

  get timeMs() {
    return this.#slider.valueAsNumber;
  }

  /** Moves the slider, unless the user is dragging it. @param {number} ms */
  show(ms) {
    if (!this.#isDragged) this.#slider.valueAsNumber = ms;
    // To the minute, because screen readers announce every change.
    this.#slider.setAttribute("aria-valuetext", formatTime(this.timeMs));
  }

  /**
   * @param {Range} period
   * @param {Range[]} spans
   * @param {import("./shows.js").Show[]} shows
   */
  update(period, spans, shows) {
    Object.assign(this.#slider, { min: period.from_ms, max: period.until_ms });
    /** @param {number} ms */
    const percent = ms => 100 * Math.min(1, Math.max(0, (ms - period.from_ms) / (period.until_ms - period.from_ms)));
    /** @type {(kind: string, range: Range, text?: string) => HTMLElement} */
    const bar = (kind, range, text) => {
      const element = h("span", { class: kind }, text);
      element.style.left = `${percent(range.from_ms)}%`;
      element.style.width = `${percent(range.until_ms) - percent(range.from_ms)}%`;
      return element;
    };
    patch(
      this.#track,
      spans.map(span => bar("recordings-span", span)),
      shows.filter(show => show.name || show.dj).map(show => bar("recordings-show", show, show.name || show.dj)),
    );
    patch(
      this.#axis,
      ticks(period).map(ms => bar("", { from_ms: ms, until_ms: ms }, formatTime(ms))),
    );
  }
}
