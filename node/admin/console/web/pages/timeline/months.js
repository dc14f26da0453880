// A mount's share of time on air in each month.

import { formatNumber } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { card } from "../../lib/ui.js";
import { coverageNotice } from "./day.js";
import { shareText, timeOrNone } from "./wording.js";

const monthFormat = new Intl.DateTimeFormat("en", { month: "long", year: "numeric", timeZone: "UTC" });

/** @param {Api.MonthsOnAir} result */
export function monthsCard({ months, coverage }) {
  if (months.length === 0) return null;
  /** @type {import("../../lib/table.js").Column<Api.AirTime>[]} */
  const columns = [
    { label: "Month", wide: true, cell: time => monthFormat.format(Date.parse(time.month)) },
    { label: "On air", numeric: true, cell: time => shareText(time.on_air_share) },
    { label: "Outages", numeric: true, cell: time => formatNumber(time.outages) },
    { label: "Outage time", numeric: true, cell: time => timeOrNone(time.outage_ms) },
    { label: "Unknown", numeric: true, cell: time => timeOrNone(time.unknown_ms) },
    { label: "Fallback", numeric: true, cell: time => timeOrNone(time.fallback_ms) },
  ];
  const list = table({ label: "Time on air by month", columns, key: time => time.month });
  list.update(months.toReversed());
  const description =
    "A fallback counts as on air, and unknown time does not. Time with nothing scheduled is left out.";
  return card({ title: "Time on air by month", description }, coverageNotice(coverage), list.element);
}
