import assert from "node:assert/strict";
import { test } from "node:test";

import { useZone, utc } from "./support.js";
import { timeTicks } from "../../web/lib/chart.js";
import { addDays, formatDateTime, fromLocalInput, timeZone, toLocalInput } from "../../web/lib/format.js";

const HOUR_MS = 3_600_000;

test("times are shown and read in the cluster's zone", () => {
  const instant = utc("2026-12-31T23:00");
  for (const [zone, local, text] of [
    ["UTC", "2026-12-31T23:00", "Thu 31 Dec 2026, 23:00"],
    ["Europe/Berlin", "2027-01-01T00:00", "Fri 1 Jan 2027, 00:00"],
    ["Asia/Kolkata", "2027-01-01T04:30", "Fri 1 Jan 2027, 04:30"],
    ["Asia/Kathmandu", "2027-01-01T04:45", "Fri 1 Jan 2027, 04:45"],
    ["America/St_Johns", "2026-12-31T19:30", "Thu 31 Dec 2026, 19:30"],
    ["Pacific/Kiritimati", "2027-01-01T13:00", "Fri 1 Jan 2027, 13:00"],
  ]) {
    useZone(zone);
    assert.equal(timeZone(), zone);
    assert.equal(formatDateTime(instant), text);
    assert.equal(toLocalInput(instant), local);
    assert.equal(fromLocalInput(local), instant, zone);
  }
});

test("a zone that the browser does not know is shown as UTC", () => {
  useZone("Mars/Olympus");
  assert.equal(timeZone(), "UTC");
  assert.equal(toLocalInput(0), "1970-01-01T00:00");
});

// The clock changes below are in the past, so that a new time zone database cannot move them.

test("a skipped time moves forward by the length of the gap", () => {
  for (const [zone, typed, shown] of [
    ["Europe/Berlin", "2023-03-26T01:59", "2023-03-26T01:59"],
    ["Europe/Berlin", "2023-03-26T02:00", "2023-03-26T03:00"],
    ["Europe/Berlin", "2023-03-26T03:00", "2023-03-26T03:00"],
    ["America/New_York", "2023-03-12T02:30", "2023-03-12T03:30"],
    ["Australia/Lord_Howe", "2023-10-01T02:15", "2023-10-01T02:45"],
    ["America/Havana", "2023-03-12", "2023-03-12T01:00"],
    ["Pacific/Apia", "2011-12-30T12:00", "2011-12-31T12:00"],
  ]) {
    useZone(zone);
    assert.equal(toLocalInput(fromLocalInput(typed)), shown);
  }
});

test("a repeated time means its first occurrence", () => {
  for (const [zone, local, first, second] of [
    ["Europe/Berlin", "2023-10-29T02:30", "2023-10-29T00:30", "2023-10-29T01:30"],
    ["America/St_Johns", "2023-11-05T01:00", "2023-11-05T03:30", "2023-11-05T04:30"],
    ["Australia/Lord_Howe", "2023-04-02T01:45", "2023-04-01T14:45", "2023-04-01T15:15"],
    ["Pacific/Chatham", "2023-04-02T03:00", "2023-04-01T13:15", "2023-04-01T14:15"],
  ]) {
    useZone(zone);
    assert.equal(fromLocalInput(local), utc(first), zone);
    assert.equal(toLocalInput(utc(second)), local);
  }
});

test("a day with a clock change is shorter or longer", () => {
  for (const [zone, date, hours] of [
    ["Europe/Berlin", "2023-03-26", 23],
    ["Europe/Berlin", "2023-10-29", 25],
    ["America/Havana", "2023-11-05", 25],
    ["Australia/Lord_Howe", "2023-10-01", 23.5],
  ]) {
    useZone(zone);
    assert.equal((fromLocalInput(addDays(date, 1)) - fromLocalInput(date)) / HOUR_MS, hours, `${zone} ${date}`);
  }
});

test("malformed times are rejected", () => {
  for (const text of ["", "today", "2027-1-5", "2027-13-01", "2027-01-05T25:00", "2027-01-05T20:00Z"]) {
    assert.equal(fromLocalInput(text), NaN, text);
  }
});

test("a day that its month does not have is rejected", () => {
  useZone("UTC");
  for (const text of ["2027-02-29", "2027-04-31T12:00"]) assert.equal(fromLocalInput(text), NaN, text);
  assert.equal(fromLocalInput("2028-02-29T23:59:59"), utc("2028-02-29T23:59:59"));
  assert.equal(fromLocalInput("2027-04-30T24:00"), utc("2027-05-01T00:00"));
});

test("adding days crosses months, leap days and years", () => {
  assert.equal(addDays("2027-02-28", 1), "2027-03-01");
  assert.equal(addDays("2028-02-28", 1), "2028-02-29");
  assert.equal(addDays("2027-01-04", -7), "2026-12-28");
});

test("a chart's ticks are at round local times", () => {
  for (const [zone, from, until, labels] of [
    ["Asia/Kathmandu", "2023-01-01T22:10", "2023-01-02T01:10", ["23:00", "2 Jan", "01:00"]],
    ["Europe/Berlin", "2023-03-26T01:00", "2023-03-26T05:00", ["01:00", "03:00", "04:00", "05:00"]],
    ["Europe/Berlin", "2023-10-29T01:00", "2023-10-29T03:00", ["01:00", "02:00", "02:00", "03:00"]],
    ["Europe/Berlin", "2023-10-28T12:00", "2023-10-31T12:00", ["29 Oct", "30 Oct", "31 Oct"]],
  ]) {
    useZone(zone);
    const shown = timeTicks(fromLocalInput(from), fromLocalInput(until), 4).map(tick => tick.text);
    assert.deepEqual(shown, labels);
  }
});
