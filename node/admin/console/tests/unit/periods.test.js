import assert from "node:assert/strict";
import { test } from "node:test";

import { useZone, utc } from "./support.js";
import { months, range } from "../../web/pages/statistics/periods.js";

const NOW_MS = utc("2028-12-31T12:00");
const monthRange = month => Object.values(range({ period: "month", month, first: "", last: "" }, NOW_MS));

test("a month lasts from the station's midnight to the start of the next month", () => {
  for (const [zone, month, from, until] of [
    ["UTC", "2027-12", "2027-12-01T00:00", "2028-01-01T00:00"],
    ["UTC", "2028-01", "2028-01-01T00:00", "2028-02-01T00:00"],
    ["UTC", "2028-02", "2028-02-01T00:00", "2028-03-01T00:00"],
    ["Europe/Berlin", "2028-03", "2028-02-29T23:00", "2028-03-31T22:00"],
    ["America/Sao_Paulo", "2027-02", "2027-02-01T03:00", "2027-03-01T03:00"],
  ]) {
    useZone(zone);
    assert.deepEqual(monthRange(month), [utc(from), utc(until)], `${zone} ${month}`);
  }
});

test("the current month is the station's, and ends now", () => {
  useZone("Pacific/Auckland");
  assert.deepEqual(months(NOW_MS).slice(0, 2), [
    ["2029-01", "January 2029 (so far)"],
    ["2028-12", "December 2028"],
  ]);
  assert.deepEqual(monthRange("2029-01"), [utc("2028-12-31T11:00"), NOW_MS]);
});

test("one chosen day lasts one day, and days out of order are refused", () => {
  useZone("UTC");
  const days = (first, last) => range({ period: "custom", month: "", first, last }, NOW_MS);
  assert.deepEqual(days("2028-05-05", "2028-05-05"), {
    fromMs: utc("2028-05-05T00:00"),
    untilMs: utc("2028-05-06T00:00"),
  });
  assert.throws(() => days("2028-05-06", "2028-05-05"), /in that order/);
});
