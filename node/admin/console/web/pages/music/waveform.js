// A track's waveform, with cue points that the mouse, a finger or the keyboard can move.

import { fill, h, setText, svg } from "../../lib/dom.js";
import { CUES, cueRange, cueText, cuesOf } from "./cues.js";
import { columnHeights } from "./peaks.js";

/** @typedef {import("./cues.js").CueName} CueName */
/** @typedef {"Whole track" | "Beginning" | "Ending"} Zoom */
/**
 * @typedef {object} Handlers
 * @property {((name: CueName, ms: number) => void) | null} onMove Null if the user may not change the track.
 * @property {(ms: number) => void} onSeek
 */

const COLUMNS = 1000;
/** Longer than the longest overlap, so that the segue point and the end are in view together. */
const ZOOM_MS = 24_000;
const ZOOM_MARGIN_MS = 3000;
const DRAG_STEP_MS = 10;
/** @type {Zoom[]} */
const ZOOMS = ["Whole track", "Beginning", "Ending"];
/** @type {Record<string, number | undefined>} */
const KEY_STEPS_MS = {
  ArrowLeft: -100,
  ArrowDown: -100,
  ArrowRight: 100,
  ArrowUp: 100,
  PageDown: -1000,
  PageUp: 1000,
  Home: -Infinity,
  End: Infinity,
};

/**
 * How far a key moves a cue point. Shift makes the step ten times finer.
 * @param {KeyboardEvent} event
 */
export function keyStepMs({ key, shiftKey, altKey, ctrlKey, metaKey }) {
  const stepMs = altKey || ctrlKey || metaKey ? undefined : KEY_STEPS_MS[key];
  return stepMs && (shiftKey ? stepMs / 10 : stepMs);
}

export class Waveform {
  /** @type {Float32Array} */
  #peaks = new Float32Array();
  /** @type {Zoom} */
  #zoom = "Whole track";
  #part = { fromMs: 0, toMs: 1 };
  #isDragging = false;
  #outline = svg("path");
  #regions = h("div");
  #playhead = h("div", { class: "wave-playhead", hidden: true });
  #scale = [h("span"), h("span"), h("span")];
  #zoomButtons = ZOOMS.map(zoom => h("button", { type: "button", onclick: () => this.#zoomTo(zoom) }, zoom));
  #track;
  #cues;
  #markers;
  #plot;

  /**
   * @param {Api.TrackInfo} track
   * @param {Handlers} handlers
   */
  constructor(track, { onMove, onSeek }) {
    this.#track = track;
    this.#cues = cuesOf(track);
    this.#markers = CUES.map(([name, label]) => this.#marker(name, label, onMove));
    const picture = svg(
      "svg",
      { viewBox: `0 -1 ${COLUMNS} 2`, preserveAspectRatio: "none", role: "img", "aria-label": "Waveform" },
      this.#outline,
    );
    picture.addEventListener("click", event => onSeek(this.#timeAt(event.clientX)));
    this.#plot = h("div", { class: "wave-plot" }, picture, this.#regions, this.#playhead, this.#markers);
    this.element = h(
      "div",
      { class: "wave" },
      track.file_length_ms > ZOOM_MS &&
        h("div", { class: "choices", role: "group", "aria-label": "Zoom" }, this.#zoomButtons),
      this.#plot,
      h("div", { class: "wave-scale muted small", "aria-hidden": true }, this.#scale),
    );
    this.#zoomTo(this.#zoom);
  }

  /** @param {Float32Array} peaks */
  setPeaks(peaks) {
    this.#peaks = peaks;
    this.#drawOutline();
  }

  /** @param {import("./cues.js").Cues} cues */
  setCues(cues) {
    this.#cues = cues;
    const followed = this.#zoom === "Beginning" ? cues.start_ms : cues.end_ms;
    if (!this.#isDragging && !this.#isInView(followed)) this.#zoomTo(this.#zoom);
    else this.#drawCues();
  }

  /** @param {number | null} ms */
  setPosition(ms) {
    this.#playhead.hidden = ms === null || !this.#isInView(ms);
    this.#playhead.style.left = `${this.#percent(ms ?? 0)}%`;
  }

  /** @param {number} ms */
  #isInView(ms) {
    return ms >= this.#part.fromMs && ms <= this.#part.toMs;
  }

  /** @param {number} ms */
  #percent(ms) {
    const { fromMs, toMs } = this.#part;
    return 100 * Math.min(1, Math.max(0, (ms - fromMs) / (toMs - fromMs)));
  }

  /** @param {number} clientX */
  #timeAt(clientX) {
    const [{ left, width }, { fromMs, toMs }] = [this.#plot.getBoundingClientRect(), this.#part];
    const ms = fromMs + ((toMs - fromMs) * (clientX - left)) / width;
    return Math.min(toMs, Math.max(fromMs, Math.round(ms / DRAG_STEP_MS) * DRAG_STEP_MS));
  }

  /**
   * @param {CueName} name
   * @param {string} label
   * @param {Handlers["onMove"]} onMove
   */
  #marker(name, label, onMove) {
    const handle = h("span", { role: "slider", tabindex: 0, "aria-label": label, "aria-readonly": !onMove }, label);
    const marker = h("div", { class: "wave-marker", "data-cue": name }, handle);
    if (!onMove) return marker;
    let grabPx = 0;
    handle.addEventListener("keydown", event => {
      const stepMs = keyStepMs(event);
      if (!stepMs) return;
      event.preventDefault();
      onMove(name, this.#cues[name] + stepMs);
      if (!this.#isInView(this.#cues[name])) this.#zoomTo("Whole track");
      handle.focus();
    });
    handle.addEventListener("pointerdown", event => {
      if (event.button !== 0) return;
      grabPx = event.clientX - marker.getBoundingClientRect().left;
      this.#isDragging = true;
      handle.setPointerCapture(event.pointerId);
    });
    handle.addEventListener("pointermove", event => {
      if (handle.hasPointerCapture(event.pointerId)) onMove(name, this.#timeAt(event.clientX - grabPx));
    });
    handle.addEventListener("lostpointercapture", () => {
      this.#isDragging = false;
      this.#drawCues();
    });
    return marker;
  }

  /** @param {Zoom} zoom */
  #zoomTo(zoom) {
    const fileMs = this.#track.file_length_ms;
    const wantedMs =
      zoom === "Beginning" ? this.#cues.start_ms - ZOOM_MARGIN_MS : this.#cues.end_ms + ZOOM_MARGIN_MS - ZOOM_MS;
    const fromMs = Math.max(0, Math.min(fileMs - ZOOM_MS, wantedMs));
    this.#zoom = zoom;
    this.#part = zoom === "Whole track" ? { fromMs: 0, toMs: fileMs } : { fromMs, toMs: fromMs + ZOOM_MS };
    this.#zoomButtons.forEach((control, index) => control.setAttribute("aria-pressed", String(ZOOMS[index] === zoom)));
    this.#scale.forEach((label, index) => {
      const ms = this.#part.fromMs + ((this.#part.toMs - this.#part.fromMs) * index) / (this.#scale.length - 1);
      setText(label, cueText(Math.round(ms / 100) * 100));
    });
    this.#drawOutline();
    this.#drawCues();
  }

  #drawOutline() {
    const heights = columnHeights(this.#peaks, this.#part, COLUMNS).map(height => Math.max(0.005, height).toFixed(3));
    const top = heights.map((height, column) => `V-${height}H${column + 1}`);
    const bottom = heights.map((height, column) => `V${height}H${column}`).reverse();
    this.#outline.setAttribute("d", `M0 0${top.join("")}${bottom.join("")}z`);
  }

  #drawCues() {
    const { start_ms: start, segue_ms: segue, end_ms: end } = this.#cues;
    const { file_length_ms: fileMs, silences } = this.#track;
    /** @type {(kind: string, fromMs: number, toMs: number) => HTMLElement} */
    const region = (kind, fromMs, toMs) => {
      const element = h("div", { class: `wave-region wave-${kind}` });
      element.style.left = `${this.#percent(fromMs)}%`;
      element.style.right = `${100 - this.#percent(toMs)}%`;
      return element;
    };
    fill(
      this.#regions,
      silences.map(silence => region("silence", silence.start_ms, silence.end_ms)),
      [region("overlap", segue, end), region("unplayed", 0, start), region("unplayed", end, fileMs)],
    );
    CUES.forEach(([name], index) => {
      const [marker, ms, [min, max]] = [this.#markers[index], this.#cues[name], cueRange(this.#cues, name, fileMs)];
      marker.hidden = !this.#isInView(ms);
      marker.style.left = `${this.#percent(ms)}%`;
      // The handle points to the middle, so that it stays inside the plot. It must not jump away under the pointer.
      if (!this.#isDragging) marker.classList.toggle("points-left", this.#percent(ms) > 50);
      const values = { min: min / 1000, max: max / 1000, now: ms / 1000, text: cueText(ms) };
      for (const [key, value] of Object.entries(values))
        marker.firstElementChild?.setAttribute(`aria-value${key}`, String(value));
    });
  }
}
