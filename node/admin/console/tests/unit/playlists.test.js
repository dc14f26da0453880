import { useZone } from "./support.js";

import assert from "node:assert/strict";
import { test } from "node:test";

import { ageLines, scheduleText } from "../../web/pages/music/download-state.js";
import { RULES, ruleSettings, storedRule } from "../../web/pages/music/insert-rules.js";
import { contentText, isInsert, roleText, timesLines } from "../../web/pages/parts/playlist-summary.js";

const MINUTE_MS = 60_000;

test("each rule for inserts comes back from its form unchanged, and resets the others", () => {
  const values = {
    jingle_every_songs: 4,
    insert_every_ms: 100_000,
    jingle_at_minute: 0,
    insert_at_minutes: ["0", "30"],
    insert_at_times: ["07:59:50", "12:00"],
    insert_in_clocks: true,
  };
  const unset = Object.fromEntries(RULES.map(rule => [rule.field, null]));
  assert.deepEqual(Object.keys(unset), Object.keys(values));
  for (const [field, value] of Object.entries(values)) {
    const { rule, text } = storedRule({ insert_at_minutes: [], insert_in_clocks: false, [field]: value });
    assert.deepEqual(ruleSettings(rule.field, text), { ...unset, [field]: value });
    assert.ok(isInsert({ settings: { [field]: value } }), field);
  }
  assert.equal(storedRule({ ...unset, insert_at_times: [], insert_in_clocks: false }), null);
  assert.deepEqual(ruleSettings("", undefined), unset);
});

test("a time of the day may have a space", () => {
  assert.deepEqual(ruleSettings("insert_at_times", "8:15 pm; 9am,").insert_at_times, ["8:15 pm", "9am"]);
});

test("a playlist's role names its own rule and times", () => {
  const role = settings => roleText({ settings });
  assert.equal(role({ shuffle: true, exclusive: true, requests: true }), "Shuffled, pauses the others, takes requests");
  assert.equal(role({ jingle_at_minute: 0, on_time: true }), "Inserts, at minute 0 of each hour, on the second");
  assert.equal(role({ insert_at_times: ["16:45"] }), "Inserts, at 16:45");
  assert.equal(role({ jingle_every_songs: 1 }), "Inserts, after every track");
  assert.equal(role({ clock: ["a", "b", "a"] }), "Clock of 3 steps");
  assert.equal(role({ clock: ["a"], insert_every_ms: 20 * MINUTE_MS }), "Break of 1 step, every 20 min");
});

test("a selection is described, and a long list is cut", () => {
  const selection = { genres: ["Pop", "Rock"], artists: ["Ann"], years: "1980-1989", newer_than_s: 30 * 86_400 };
  assert.equal(contentText({ settings: selection }), "Pop, Rock · by Ann · 1980-1989 · added within 30 d");
  assert.equal(contentText({ settings: { clock: [..."abcdefgh"] } }), "a, b, c, d, e, f and 2 more");
  assert.equal(contentText({ settings: { years: null, genres: [] } }), "");
});

test("a playlist's dates are the same in every zone, and one that has ended says so", () => {
  for (const zone of ["Pacific/Kiritimati", "America/Adak"]) {
    useZone(zone);
    const lines = settings => timesLines({ settings }, "2027-03-31");
    assert.deepEqual(lines({ slots: [] }), ["Always"]);
    assert.deepEqual(lines({ slots: ["Sat 22:00-02:00", "Sun 22:00-02:00"], last_date: "2027-03-31" }), [
      "Sat, Sun 22:00–02:00",
      "Until Wed 31 Mar 2027",
    ]);
    assert.deepEqual(lines({ first_date: "2027-03-01", last_date: "2027-03-30" }), ["Ended on Tue 30 Mar 2027"]);
    assert.deepEqual(lines({ first_date: "2027-04-01", last_date: "2027-04-01" }), ["On Thu 1 Apr 2027"]);
  }
});

test("a download's age counts from the time when its file was published", () => {
  const download = { published_ms: 0, fetched_ms: 60 * MINUTE_MS, expires_ms: 120 * MINUTE_MS };
  assert.deepEqual(ageLines(download, 90.5 * MINUTE_MS), ["1 h 30 min", "may play for 29 min more"]);
  assert.deepEqual(ageLines(download, 120 * MINUTE_MS), ["2 h"]);
  assert.equal(ageLines(download, -MINUTE_MS)[0], "under 1 min");
  assert.deepEqual(ageLines({ published_ms: null, expires_ms: null }, 0), []);
});

test("a download is checked at an interval, at times, or both", () => {
  assert.equal(scheduleText({ settings: { every_s: 900, at: [] } }), "Checked every 15 min");
  assert.equal(scheduleText({ settings: { every_s: null, at: ["05:50"] } }), "Checked at 05:50");
  assert.equal(scheduleText({ settings: { every_s: 3600, at: ["05:50"] } }), "Checked every 1 h, and at 05:50");
});
