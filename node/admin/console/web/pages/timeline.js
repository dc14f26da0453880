// What a mount had on air, for the last 24 hours or for one day.

import { errorView } from "../lib/advice.js";
import { api, isAbort, mountPath } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { field, input } from "../lib/form.js";
import { addDays, formatDate, fromLocalInput, timeZone, toLocalInput } from "../lib/format.js";
import { mountPicker, noMounts } from "../lib/mount-picker.js";
import { button, notice, pageHeader } from "../lib/ui.js";
import { dayView } from "./timeline/day.js";
import { monthsCard } from "./timeline/months.js";

const DAY_MS = 86_400_000;

const today = () => toLocalInput(Date.now()).slice(0, 10);

/**
 * An element whose content is loaded. A new load cancels the one before it.
 * @param {AbortSignal} pageSignal
 */
function panel(pageSignal) {
  const element = h("div", { class: "stack" });
  let pending = new AbortController();
  /** @param {(signal: AbortSignal) => Promise<import("../lib/dom.js").Child>} build */
  async function load(build) {
    pending.abort();
    pending = new AbortController();
    try {
      fill(element, await build(AbortSignal.any([pageSignal, pending.signal])));
    } catch (error) {
      if (isAbort(error)) return;
      const retry = button("Try again", () => load(build), { icon: "refresh" });
      fill(element, notice("bad", errorView(error)), h("div", {}, retry));
    }
  }
  return { element, load };
}

/**
 * @param {string} mount
 * @param {string} date Empty for the last 24 hours.
 * @param {AbortSignal} signal
 */
async function loadDay(mount, date, signal) {
  const day = date ? { from_ms: fromLocalInput(date), until_ms: fromLocalInput(addDays(date, 1)) } : undefined;
  const timeline = await api.get(mountPath(mount, "timeline"), { query: day, signal });
  // The browser's clock may be wrong.
  const endMs = timeline.total.until_ms;
  const range = day ?? { from_ms: endMs - DAY_MS, until_ms: endMs };
  return dayView(mount, day ? formatDate(day.from_ms) : "The last 24 hours", range, timeline, signal);
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const mounts = await api.all("mounts", { signal: page.signal });
  let mount = page.query.get("mount") ?? mounts[0]?.name;
  if (!mount)
    return page.root.append(pageHeader("Timeline"), noMounts("The timeline shows what each mount had on air."));

  const date = input("date", { type: "date", max: today() });
  const [day, months] = [panel(page.signal), panel(page.signal)];
  /** @param {string} wanted */
  function showDate(wanted) {
    date.value = fromLocalInput(wanted) >= 0 && wanted <= today() ? wanted : "";
    page.setQuery({ mount, date: date.value || null });
    return day.load(signal => loadDay(mount, date.value, signal));
  }
  const showMonths = () =>
    months.load(async signal => monthsCard(await api.get(mountPath(mount, "timeline", "months"), { signal })));

  // A date is incomplete while it is being typed.
  date.addEventListener(
    "change",
    () => fromLocalInput(date.value) >= 0 && date.value <= today() && showDate(date.value),
  );
  /** @param {number} days */
  const step = days => showDate(addDays(date.value || today(), days));
  await showDate(page.query.get("date") ?? "");
  page.root.append(
    pageHeader("Timeline", { description: `What was on air, and why it was not. Times are in ${timeZone()}.` }),
    h(
      "div",
      { class: "toolbar" },
      mountPicker(mounts, mount, name => {
        mount = name;
        return Promise.all([showDate(date.value), showMonths()]);
      }),
      field("Day", date),
      h(
        "div",
        { class: "row" },
        button("Previous day", () => step(-1), { icon: "left" }),
        button("Next day", () => step(1), { icon: "right" }),
        button("Last 24 hours", () => showDate(""), { icon: "refresh" }),
      ),
    ),
    day.element,
    months.element,
  );
  // The months read a year of records, so the page does not wait for them.
  showMonths();
}
