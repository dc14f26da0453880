import assert from "node:assert/strict";
import { test } from "node:test";

import { durationText, formatBitrate, formatBytes, formatDuration, plural } from "../../web/lib/format.js";
import { parsePosition, positionText } from "../../web/pages/episodes/position.js";
import { numberProblem, parseValue, valueText } from "../../web/pages/parts/setting-values.js";

test("only a count of one is singular", () => {
  const texts = [0, 1, 20_000].map(count => plural(count, "listener"));
  assert.deepEqual(texts, ["0 listeners", "1 listener", "20,000 listeners"]);
});

test("sizes and bit rates change their unit before they round to 1,000", () => {
  assert.deepEqual([0, 999, 1540, 999_499, 999_500].map(formatBytes), ["0 B", "999 B", "1.5 kB", "999 kB", "1 MB"]);
  assert.equal(formatBytes(2e15), "2,000 TB");
  assert.deepEqual([0, 128_000, 2_500_000].map(formatBitrate), ["0 kbit/s", "128 kbit/s", "2.5 Mbit/s"]);
});

test("a duration is shown in its two largest units", () => {
  assert.deepEqual([-5000, 499, 59_500, 61_000].map(formatDuration), ["0 s", "0 s", "1 min", "1 min 1 s"]);
  assert.deepEqual([3_605_000, 7_530_000, 90_060_000].map(formatDuration), ["1 h", "2 h 5 min", "1 d 1 h"]);
});

test("a duration in a field is exact", () => {
  assert.deepEqual([0, 1500, 90_000, 120_000, 172_800_000].map(durationText), ["0s", "1500ms", "90s", "2m", "2d"]);
  assert.equal(valueText({ kind: "duration_s" }, 3600), "1h");
  assert.equal(valueText({ kind: "duration_ms" }, 3600), "3600ms");
});

test("zero and false differ from a setting that is not set", () => {
  assert.equal(valueText({ kind: "number" }, null), "");
  assert.equal(valueText({ kind: "number" }, 0), "0");
  assert.equal(valueText({ kind: "optional_bool" }, false), "false");
  assert.equal(parseValue({ kind: "optional_bool" }, "false"), false);
});

test("a duration without a unit is in seconds", () => {
  assert.equal(parseValue({ kind: "duration_ms" }, "1.5"), "1.5s");
  assert.equal(parseValue({ kind: "duration_ms" }, "500ms"), "500ms");
});

test("commas separate the items of a list, except for URLs", () => {
  assert.deepEqual(parseValue({ kind: "list" }, "DE, FR\n\n IT,"), ["DE", "FR", "IT"]);
  const relay = { kind: "list", placeholder: "URL" };
  const urls = ["http://a.test/?ids=1,2", "http://b.test/"];
  assert.deepEqual(parseValue(relay, valueText(relay, urls)), urls);
});

test("a number must be whole and within its range", () => {
  const setting = { kind: "number", min: 1, max: 100 };
  /** @param {string} text */
  const problem = text => numberProblem(setting, parseValue(setting, text));
  for (const text of ["1", "100"]) assert.equal(problem(text), "", text);
  for (const text of ["0", "101", "1.5", "1,5", "many"]) {
    assert.equal(problem(text), "must be a whole number from 1 to 100.", text);
  }
  assert.equal(numberProblem({ ...setting, max: 2 ** 32 - 1 }, 0), "must be a whole number of at least 1.");
});

test("a position in an episode is read as it is shown", () => {
  const positions = { "0:00": 0, "0:09.9": 9900, "2:05": 125_000, "1:00:00": 3_600_000, "1:02:05.5": 3_725_500 };
  for (const [text, ms] of Object.entries(positions)) {
    assert.equal(positionText(ms), text);
    assert.equal(parsePosition(text), ms);
  }
  assert.equal(positionText(59_999), "0:59.9");
  assert.deepEqual([" 90 ", "90:00"].map(parsePosition), [90_000, 5_400_000]);
});

test("a malformed position is rejected", () => {
  for (const text of ["", "-1", "1:60", "1:", "1:2:3:4", "1.5:00"]) assert.equal(parsePosition(text), NaN, text);
});
