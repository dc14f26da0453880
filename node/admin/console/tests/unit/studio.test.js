import assert from "node:assert/strict";
import { test } from "node:test";

import {
  chooseMount,
  clockErrorMs,
  countdownText,
  nextInsert,
  playedMs,
  showsAround,
} from "../../web/pages/mounts/studio-rules.js";

const show = (show_name, start_ms, end_ms, more) => ({
  show_name,
  start_ms,
  end_ms,
  state: "regular",
  loses_to: [],
  ...more,
});
const around = (shows, nowMs) => Object.values(showsAround(shows, nowMs)).map(it => it?.show_name);

test("a countdown rounds up, stops at zero, and does not look like a time of day", () => {
  const texts = [-500, 1, 59_001, 3_599_000, 3_599_500, 5_759_000, 2 * 86_400_000].map(countdownText);
  assert.deepEqual(texts, ["0:00", "0:01", "1:00", "59:59", "1 h", "1 h 35 min", "2 d"]);
});

test("progress continues between polls, and stays within the track", () => {
  const track = { starts_in_ms: -60_000, length_ms: 180_000 };
  assert.deepEqual(
    [0, 2500, 999_000].map(ageMs => playedMs(track, ageMs)),
    [60_000, 62_500, 180_000],
  );
  assert.equal(playedMs({ starts_in_ms: 300, length_ms: 1000 }, 0), 0);
});

test("only a clearly wrong clock is corrected", () => {
  assert.deepEqual([clockErrorMs(10_000, 12_900), clockErrorMs(10_000, 610_000)], [0, -600_000]);
});

test("a show that ends hands over to the one that starts", () => {
  const shows = [show("late", 300, 400), show("early", 100, 200), show("noon", 200, 300)];
  assert.deepEqual(around(shows, 50), [undefined, "early"]);
  assert.deepEqual(around(shows, 200), ["noon", "late"]);
  assert.deepEqual(around(shows, 400), [undefined, undefined]);
});

test("a cancelled show is neither on air nor next", () => {
  const cancelled = { state: "cancelled" };
  const shows = [show("a", 0, 100, cancelled), show("b", 100, 200, cancelled), show("c", 200, 300, { state: "moved" })];
  assert.deepEqual(around(shows, 50), [undefined, "c"]);
});

test("of overlapping shows, the winner counts", () => {
  const shows = [show("weekly", 100, 400, { loses_to: ["special"] }), show("special", 100, 200)];
  assert.deepEqual(around(shows, 50), [undefined, "special"]);
  assert.deepEqual(around(shows, 150), ["special", undefined]);
  assert.deepEqual(around(shows, 250), ["weekly", undefined]);
});

test("the next insert comes from the queue, and only beyond it from the programme", () => {
  const entry = (kind, starts_in_ms) => ({ kind, starts_in_ms, title: "queued" });
  const programme = [1100, 9000].map(start_ms => ({ kind: "insert", start_ms, title: "planned" }));
  const next = (upcoming, pins = []) => {
    const { title, startMs } = nextInsert({ upcoming, pins }, 1000, programme);
    return [title, startMs];
  };
  assert.deepEqual(next([entry("rotation", 100), entry("insert", 500)]), ["queued", 1500]);
  // The programme's first insert was removed from the queue.
  assert.deepEqual(next([entry("rotation", 100), entry("rotation", 500)]), ["planned", 9000]);
  assert.deepEqual(next([entry("rotation", 500)], [{ time_ms: 5000, title: "pinned" }]), ["pinned", 5000]);
  assert.equal(nextInsert({ upcoming: [], pins: [] }, 1000, []), undefined);
});

test("the studio opens with the wanted mount, or else the user's own busiest source", () => {
  const rows = [
    ["/idle", "nothing", 0],
    ["/mobile", "transcoder", 90],
    ["/quiet", "playout", 1],
    ["/live", "dj", 9],
  ];
  const mounts = rows.map(([name, playing, listeners]) => ({ name, playing, listeners }));
  const chosen = (wanted, canEdit = () => true) => chooseMount(mounts, wanted, canEdit).name;
  assert.equal(chosen([null, "/deleted", "/idle"]), "/idle");
  assert.equal(chosen([]), "/live");
  assert.equal(
    chosen([], name => name === "/idle"),
    "/idle",
  );
  assert.equal(
    chooseMount([], ["/live"], () => true),
    undefined,
  );
});
