// The mount and the period that a view shows, and the loading of its results.

import { errorView } from "../../lib/advice.js";
import { errorText, isAbort } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { addDays, fromLocalInput, toLocalInput } from "../../lib/format.js";
import { mountPicker } from "../../lib/mount-picker.js";
import { button, notice } from "../../lib/ui.js";

/**
 * @typedef {object} Context
 * @property {Api.MountRow[]} mounts
 * @property {URLSearchParams} query
 * @property {(changes: Record<string, string>) => void} remember
 * @property {AbortSignal} signal
 */
/** @typedef {{mount: string, fromMs: number, untilMs: number, signal: AbortSignal}} Selection */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const PERIODS = [
  ["hour", "Last hour"],
  ["1", "Last 24 hours"],
  ["7", "Last 7 days"],
  ["30", "Last 30 days"],
  ["365", "Last 365 days"],
  ["custom", "Choose days…"],
];

/**
 * @param {string} period
 * @param {string} first
 * @param {string} last
 */
function range(period, first, last) {
  const now = Date.now();
  if (period === "hour") return { fromMs: (Math.floor(now / MINUTE_MS) - 59) * MINUTE_MS, untilMs: now };
  if (period === "1") return { fromMs: (Math.floor(now / HOUR_MS) - 23) * HOUR_MS, untilMs: now };
  if (period !== "custom")
    return { fromMs: fromLocalInput(addDays(toLocalInput(now).slice(0, 10), 1 - Number(period))), untilMs: now };
  if (!(fromLocalInput(first) >= 0 && fromLocalInput(first) <= fromLocalInput(last)))
    throw new Error("Choose a first day and a last day, in that order.");
  return { fromMs: fromLocalInput(first), untilMs: fromLocalInput(addDays(last, 1)) };
}

/** @param {Api.HistoryCoverage | null} coverage */
export function incomplete(coverage) {
  if (!coverage?.warnings.length) return null;
  return notice(
    "warn",
    h("strong", {}, "These figures may be incomplete."),
    coverage.warnings.map(text => h("p", {}, errorText(text))),
  );
}

/**
 * A toolbar, followed by the results for its selection.
 * @param {Context} context
 * @param {{mount: string, all?: string, fields?: HTMLElement[]}} options The initial mount, the label of the choice of all
 *   mounts, and the view's own filters.
 * @param {(selection: Selection) => Promise<import("../../lib/dom.js").Child>} load
 */
export async function filtered({ mounts, query, remember, signal }, { mount, all, fields }, load) {
  const today = toLocalInput(Date.now()).slice(0, 10);
  const period = select("period", PERIODS, query.get("period") ?? "1");
  const first = input("first", { type: "date", max: today, value: query.get("first") ?? addDays(today, -6) });
  const last = input("last", { type: "date", max: today, value: query.get("last") ?? today });
  const days = [field("First day", first), field("Last day", last)];
  const results = h("div", { class: "stack statistics-results" });
  let pending = new AbortController();

  async function update() {
    for (const day of days) day.hidden = period.value !== "custom";
    pending.abort();
    const request = (pending = new AbortController());
    results.setAttribute("aria-busy", "true");
    try {
      const content = await load({
        mount,
        ...range(period.value, first.value, last.value),
        signal: AbortSignal.any([signal, request.signal]),
      });
      if (request === pending) fill(results, content);
    } catch (error) {
      if (isAbort(error)) return;
      fill(
        results,
        h("div", { role: "alert" }, notice("bad", h("p", {}, errorView(error)))),
        h("div", {}, button("Try again", update, { icon: "refresh" })),
      );
    }
    if (request === pending) results.removeAttribute("aria-busy");
  }

  const toolbar = h(
    "div",
    { class: "toolbar" },
    mountPicker(mounts, mount, name => remember({ mount: (mount = name) }), all),
    field("Period", period),
    days,
    fields,
  );
  toolbar.addEventListener("change", () => {
    const isCustom = period.value === "custom";
    remember({ period: period.value, first: isCustom ? first.value : "", last: isCustom ? last.value : "" });
    update();
  });
  await update();
  return [toolbar, results];
}
