// The card with the listeners of the last 24 hours.

import { errorView } from "../../lib/advice.js";
import { api } from "../../lib/api.js";
import { timeChart } from "../../lib/chart.js";
import { h, patch } from "../../lib/dom.js";
import { formatNumber } from "../../lib/format.js";
import { card, notice } from "../../lib/ui.js";

const REFRESH_MS = 60_000;
const HOUR_MS = 3_600_000;

/** @param {Api.StatsRow | null} total */
function summary(total) {
  if (!total?.listened_ms) return "No listening has been recorded yet. The chart fills in as people tune in.";
  const hours = formatNumber(total.listened_ms / HOUR_MS, total.listened_ms < 10 * HOUR_MS ? 1 : 0);
  return `Peak ${formatNumber(total.peak_listeners ?? 0)} · ${hours} hours listened`;
}

/**
 * The card loads by itself, so that a slow or unavailable history does not hold up the page.
 * @param {import("../../lib/page.js").Page} page
 * @param {string} [mount] All mounts by default.
 */
export function listenerChart(page, mount) {
  const chart = timeChart({ label: "Listeners per hour", height: 200 });
  const [description, warnings] = [h("span", {}, "Loading…"), h("div", { class: "notices" })];
  const refresh = async () => {
    try {
      const { rows, total, coverage } = await api.get("stats", { query: { mount, by: "hour" }, signal: page.signal });
      chart.update({
        series: [
          { name: "Average", points: rows.map(row => [row.from_ms, row.average_listeners]) },
          { name: "Peak", points: rows.map(row => [row.from_ms, row.peak_listeners]) },
        ],
      });
      patch(description, summary(total));
      patch(
        warnings,
        coverage?.warnings.map(warning => h("p", { class: "hint" }, warning)),
      );
    } catch (error) {
      if (page.signal.aborted) return;
      patch(description, "The statistics are not available.");
      patch(warnings, notice("warn", errorView(error)));
    }
  };
  refresh();
  page.every(REFRESH_MS, refresh);
  const href = `#/statistics${mount ? `?${new URLSearchParams({ mount })}` : ""}`;
  const actions = h("a", { href, class: "small" }, "More statistics");
  return card({ title: "Listeners over 24 hours", description, actions }, chart.element, warnings);
}
