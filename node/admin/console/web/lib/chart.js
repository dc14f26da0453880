// Charts: lines over time in SVG, and horizontal bars.

import { fill, h, patch, svg } from "./dom.js";
import {
  addDays,
  formatDateTime,
  formatDay,
  formatNumber,
  formatTime,
  fromLocalInput,
  toLocalInput,
  zonedParts,
} from "./format.js";

/** @typedef {readonly (number | null)[]} Point A time in milliseconds and a value. A null value is a gap. */
/** @typedef {{name: string, points: readonly Point[]}} Series */
/** @typedef {{series: Series[], fromMs?: number, toMs?: number}} ChartData */
/** @typedef {{x: (ms: number) => number, y: (value: number) => number}} Scales */

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720];
const MARGIN_PX = { top: 10, right: 10, bottom: 26 };
const TICK_SPACING_PX = 80;
const CHARACTER_PX = 7;

/** @param {Point} point */
const timeOf = point => point[0] ?? 0;

/**
 * Up to six round values from 0 to at least `maximum`.
 * @param {number} maximum
 */
function valueTicks(maximum) {
  const rough = Math.max(1, maximum / 5);
  const magnitude = 10 ** Math.floor(Math.log10(rough));
  const step = magnitude * ([1, 2, 5].find(factor => factor * magnitude >= rough) ?? 10);
  return Array.from({ length: Math.max(1, Math.ceil(maximum / step)) + 1 }, (_, index) => index * step);
}

/**
 * At most about `count` round times in the cluster's time zone.
 * @param {number} fromMs
 * @param {number} toMs
 * @param {number} count
 */
export function timeTicks(fromMs, toMs, count) {
  const roughMs = (toMs - fromMs) / count;
  const minutes = TICK_MINUTES.find(step => step * MINUTE_MS >= roughMs);
  const ticks = [];
  if (minutes) {
    // Every zone's offset is a multiple of 15 minutes.
    const strideMs = (minutes < 15 ? 1 : 15) * MINUTE_MS;
    for (let ms = Math.ceil(fromMs / strideMs) * strideMs; ms <= toMs; ms += strideMs) {
      const { hour, minute } = zonedParts(ms);
      if ((hour * 60 + minute) % minutes === 0)
        ticks.push({ ms, text: hour + minute === 0 ? formatDay(ms) : formatTime(ms) });
    }
    return ticks;
  }
  for (
    let date = toLocalInput(fromMs).slice(0, 10);
    fromLocalInput(date) <= toMs;
    date = addDays(date, Math.ceil(roughMs / DAY_MS))
  ) {
    const ms = fromLocalInput(date);
    if (ms >= fromMs) ticks.push({ ms, text: formatDay(ms) });
  }
  return ticks;
}

/**
 * @param {Series} series
 * @param {number} index
 * @param {Scales} scales
 */
function drawSeries({ points }, index, { x, y }) {
  /** The runs of points between gaps. @type {[string, string][][]} */
  const runs = [[]];
  for (const point of points) {
    if (point[1] === null) runs.push([]);
    else runs[runs.length - 1].push([x(timeOf(point)).toFixed(1), y(point[1]).toFixed(1)]);
  }
  const drawn = runs.filter(run => run.length > 0);
  // "h0" makes a lone point visible, as a round line cap.
  const line = drawn.map(run => `M${run.join("L")}h0`).join("");
  const area = drawn.map(run => `M${run[0][0]},${y(0)}L${run.join("L")}V${y(0)}z`).join("");
  return svg(
    "g",
    { class: `series-${index + 1}` },
    index === 0 && svg("path", { class: "chart-area", d: area }),
    svg("path", { class: "chart-line", d: line }),
  );
}

class TimeChart {
  /** @type {ChartData} */
  #data = { series: [] };
  /** The times of all points, in order. @type {number[]} */
  #times = [];
  /** @type {Scales} */
  #scales = { x: () => 0, y: () => 0 };
  /** @type {number | undefined} */
  #selectedMs;
  #picture = svg("svg", { role: "img", "aria-label": "No values yet" });
  #cursor = svg("g");
  #tooltip = h("div", { class: "chart-tooltip", hidden: true });
  #spoken = h("div", { class: "visually-hidden", "aria-live": "polite" });
  #legend = h("div", { class: "chart-legend" });
  #options;

  /** @param {{label: string, height: number, format: (value: number) => string}} options */
  constructor(options) {
    this.#options = options;
    this.#picture.setAttribute("height", String(options.height));
    this.element = h(
      "div",
      {
        class: "chart",
        tabindex: 0,
        role: "group",
        "aria-label": `${options.label}. The arrow keys move through the values.`,
        onpointermove: event => this.#point(event),
        onpointerdown: event => this.#point(event),
        onpointerleave: event => event.pointerType === "mouse" && this.#select(undefined),
        onblur: () => this.#select(undefined),
        onkeydown: event => this.#step(event),
      },
      this.#picture,
      this.#tooltip,
      this.#legend,
      this.#spoken,
    );
    // Drawing in the next frame avoids a resize loop.
    new ResizeObserver(() => requestAnimationFrame(() => this.#draw())).observe(this.element);
  }

  /** @param {ChartData} data */
  update(data) {
    this.#data = data;
    this.#times = [...new Set(data.series.flatMap(series => series.points.map(timeOf)))].sort((a, b) => a - b);
    const names = data.series.map((series, index) =>
      h("span", { class: `chart-key series-${index + 1}` }, series.name),
    );
    patch(this.#legend, names.length > 1 && names);
    this.#draw();
  }

  #draw() {
    const { label, height, format } = this.#options;
    const {
      series,
      fromMs = this.#times[0] ?? Date.now() - DAY_MS,
      toMs = this.#times.at(-1) ?? Date.now(),
    } = this.#data;
    const maximum = series
      .flatMap(({ points }) => points)
      .reduce((highest, point) => Math.max(highest, point[1] ?? 0), 0);
    this.#picture.setAttribute(
      "aria-label",
      `${label}, ${formatDateTime(fromMs)} to ${formatDateTime(toMs)}. Highest value: ${format(maximum)}.`,
    );
    const width = this.element.clientWidth;
    if (width === 0) return;
    const values = valueTicks(maximum);
    const left = 12 + CHARACTER_PX * Math.max(...values.map(value => format(value).length));
    const [right, bottom] = [width - MARGIN_PX.right, height - MARGIN_PX.bottom];
    const { x, y } = (this.#scales = {
      x: ms => left + ((right - left) * (ms - fromMs)) / Math.max(1, toMs - fromMs),
      y: value => bottom - ((bottom - MARGIN_PX.top) * value) / values[values.length - 1],
    });
    const times = timeTicks(fromMs, toMs, Math.max(2, (right - left) / TICK_SPACING_PX));
    fill(
      this.#picture,
      values.map(value => [
        svg("line", { class: "chart-grid", x1: left, x2: right, y1: y(value), y2: y(value) }),
        svg("text", { x: left - 8, y: y(value) + 4, "text-anchor": "end" }, format(value)),
      ]),
      times.map(({ ms, text }) =>
        svg("text", { x: Math.min(x(ms), width - 20), y: height - 6, "text-anchor": "middle" }, text),
      ),
      series.map((one, index) => drawSeries(one, index, this.#scales)),
      this.#cursor,
    );
    this.#select(this.#selectedMs);
  }

  /** @param {PointerEvent} event */
  #point(event) {
    const pointerX = event.clientX - this.element.getBoundingClientRect().left;
    const distance = (/** @type {number} */ ms) => Math.abs(this.#scales.x(ms) - pointerX);
    this.#select(this.#times.reduce((best, ms) => (distance(ms) < distance(best) ? ms : best), this.#times[0]));
  }

  /** @param {KeyboardEvent} event */
  #step(event) {
    if (event.key === "Escape") this.#select(undefined);
    const last = this.#times.length - 1;
    const now = this.#selectedMs === undefined ? last + 1 : this.#times.indexOf(this.#selectedMs);
    const next = { ArrowLeft: now - 1, ArrowRight: now + 1, Home: 0, End: last }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    this.#select(this.#times[Math.max(0, Math.min(last, next))]);
    fill(this.#spoken, [...this.#tooltip.children].map(line => line.textContent).join(", "));
  }

  /** @param {number | undefined} ms */
  #select(ms) {
    this.#selectedMs = ms !== undefined && this.#times.includes(ms) ? ms : undefined;
    this.#tooltip.hidden = this.#selectedMs === undefined;
    if (ms === undefined || this.#tooltip.hidden) return fill(this.#cursor);
    const { x, y } = this.#scales;
    const values = this.#data.series.map(({ name, points }, index) => ({
      name,
      colour: `series-${index + 1}`,
      value: points.find(point => point[0] === ms)?.[1] ?? null,
    }));
    fill(
      this.#cursor,
      svg("line", { class: "chart-cursor", x1: x(ms), x2: x(ms), y1: MARGIN_PX.top, y2: y(0) }),
      values.map(
        ({ colour, value }) => value !== null && svg("circle", { class: colour, cx: x(ms), cy: y(value), r: 4 }),
      ),
    );
    fill(
      this.#tooltip,
      h("div", { class: "muted" }, formatDateTime(ms)),
      values.map(({ name, colour, value }) =>
        h(
          "div",
          { class: `chart-key ${colour}` },
          `${name}: `,
          h("strong", {}, value === null ? "no data" : this.#options.format(value)),
        ),
      ),
    );
    const width = this.#tooltip.offsetWidth;
    this.#tooltip.style.left = `${Math.max(0, x(ms) + width + 12 > this.element.clientWidth ? x(ms) - width - 12 : x(ms) + 12)}px`;
  }
}

/**
 * A line chart of up to four series of non-negative values.
 * @param {{label: string, height?: number, format?: (value: number) => string}} options
 * @returns {{element: HTMLElement, update: (data: ChartData) => void}}
 */
export function timeChart({ label, height = 220, format = value => formatNumber(value, 1) }) {
  const chart = new TimeChart({ label, height, format });
  return { element: chart.element, update: data => chart.update(data) };
}

/**
 * @param {string} label
 * @param {{label: string, value: number, text?: string}[]} rows `text` is shown instead of the value.
 */
export function barList(label, rows) {
  const maximum = rows.reduce((highest, row) => Math.max(highest, row.value), 0);
  return h(
    "ul",
    { class: "bars", "aria-label": label },
    rows.map(row => {
      const item = h(
        "li",
        {},
        h("span", {}, row.label),
        h("span", { class: "nowrap" }, row.text ?? formatNumber(row.value)),
      );
      item.style.setProperty("--share", `${maximum ? (100 * row.value) / maximum : 0}%`);
      return item;
    }),
  );
}
