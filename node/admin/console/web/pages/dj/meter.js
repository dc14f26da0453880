// A peak level meter, with advice in words for people who cannot see it.

import { h, setText } from "../../lib/dom.js";

const INTERVAL_MS = 50;
const FLOOR_DB = -60;
const FALL_DB_PER_STEP = 1.2;
/** The advice describes the loudest moment of this period, so that it does not change with every word. */
const ADVICE_STEPS = 3000 / INTERVAL_MS;
export const SILENT_DB = -50;
const SCALE_DB = [-60, -48, -36, -24, -12, 0];

/** @param {number} peakDb */
function adviceFor(peakDb) {
  if (peakDb > -1) return "Too loud. Turn the input down, or move away from the microphone.";
  if (peakDb > -24) return "The level is good.";
  if (peakDb > SILENT_DB) return "Quiet. Turn the input up, or move closer to the microphone.";
  return "No sound is arriving.";
}

/**
 * @param {() => number | string} read Returns the peak in dBFS, or the reason why there is none.
 * @param {AbortSignal} signal
 */
export function levelMeter(read, signal) {
  const cover = h("span");
  const bar = h(
    "div",
    {
      class: "dj-meter",
      role: "meter",
      "aria-label": "Microphone level",
      "aria-valuemin": FLOOR_DB,
      "aria-valuemax": 0,
    },
    cover,
  );
  const advice = h("p", { class: "muted small" });
  /** @type {number[]} */
  let recent = [];
  let shownDb = FLOOR_DB;
  const step = () => {
    const reading = read();
    const peakDb = typeof reading === "number" ? Math.min(0, Math.max(FLOOR_DB, reading)) : FLOOR_DB;
    recent = [...recent.slice(1 - ADVICE_STEPS), peakDb];
    shownDb = Math.max(peakDb, shownDb - FALL_DB_PER_STEP);
    cover.style.transform = `scaleX(${shownDb / FLOOR_DB})`;
    const loudestDb = Math.round(Math.max(...recent));
    bar.setAttribute("aria-valuenow", String(loudestDb));
    bar.setAttribute("aria-valuetext", `${loudestDb} dB`);
    setText(advice, typeof reading === "number" ? adviceFor(loudestDb) : reading);
  };
  step();
  const timer = setInterval(step, INTERVAL_MS);
  signal.addEventListener("abort", () => clearInterval(timer));
  const scale = h(
    "div",
    { class: "dj-scale muted", "aria-hidden": "true" },
    SCALE_DB.map(db => h("span", {}, db ? `−${-db}` : "0 dB")),
  );
  return h("div", { class: "dj-level" }, bar, scale, advice);
}
