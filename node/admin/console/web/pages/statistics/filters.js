// The mount and the period that a view shows, and the loading of its results.

import { errorView } from "../../lib/advice.js";
import { errorText, isAbort } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { addDays, toLocalInput } from "../../lib/format.js";
import { mountPicker } from "../../lib/mount-picker.js";
import { button, notice } from "../../lib/ui.js";
import { PERIODS, months, range } from "./periods.js";

/**
 * @typedef {object} Context
 * @property {Api.MountRow[]} mounts
 * @property {URLSearchParams} query
 * @property {(changes: Record<string, string>) => void} remember
 * @property {AbortSignal} signal
 */
/** @typedef {{mount: string, fromMs: number, untilMs: number, signal: AbortSignal}} Selection */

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
 * @param {Omit<Context, "mounts"> & {mounts: {name: string, stream_name?: string}[]}} context
 * @param {{mount: string, all?: string, fields?: HTMLElement[]}} options The initial mount, the label of the choice of all
 *   mounts, and the view's own filters.
 * @param {(selection: Selection) => Promise<import("../../lib/dom.js").Child>} load
 */
export async function filtered({ mounts, query, remember, signal }, { mount, all, fields }, load) {
  const today = toLocalInput(Date.now()).slice(0, 10);
  const period = select("period", PERIODS, query.get("period") ?? "1");
  const first = input("first", { type: "date", max: today, value: query.get("first") ?? addDays(today, -6) });
  const last = input("last", { type: "date", max: today, value: query.get("last") ?? today });
  const month = select("month", months(Date.now()), query.get("month"));
  const monthField = field("Month", month);
  const days = [field("First day", first), field("Last day", last)];
  const results = h("div", { class: "stack statistics-results" });
  let pending = new AbortController();

  async function update() {
    for (const day of days) day.hidden = period.value !== "custom";
    monthField.hidden = period.value !== "month";
    pending.abort();
    const request = (pending = new AbortController());
    results.setAttribute("aria-busy", "true");
    try {
      const content = await load({
        mount,
        ...range({ period: period.value, month: month.value, first: first.value, last: last.value }, Date.now()),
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
    monthField,
    days,
    fields,
  );
  toolbar.addEventListener("change", () => {
    const isCustom = period.value === "custom";
    remember({
      period: period.value,
      month: period.value === "month" ? month.value : "",
      first: isCustom ? first.value : "",
      last: isCustom ? last.value : "",
    });
    update();
  });
  await update();
  return [toolbar, results];
}
