import assert from "node:assert/strict";
import { test } from "node:test";
import { ENTRIES_MAX, Entry, RunningOrder } from "../../web/pages/dj/running-order.js";
import { clockText, endWarning, timeLeftMs } from "../../web/pages/dj/time-left.js";

const STEP_MS = 50;
const UNREACHABLE = { problem: "No response.", isFinal: false };
const settle = () => new Promise(setImmediate);

/** A list whose decks play on a simulated clock. Each track lasts 10 s, and its segue point is at 8 s. */
function studio(context) {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const [order, decks, starts, loads] = [new RunningOrder(), new Set(), [], []];
  let nowMs = 0;
  const newDeck = (title, levels) => ({
    positionMs: levels.start_ms,
    isPaused: true,
    problem: "",
    fadedAtMs: Infinity,
    get hasEnded() {
      return nowMs >= this.fadedAtMs || Boolean(this.problem);
    },
    play() {
      this.isPaused = false;
      starts.push(`${title} at ${nowMs}`);
    },
    pause() {
      this.isPaused = true;
    },
    fadeOut(ms) {
      this.fadedAtMs = Math.min(this.fadedAtMs, nowMs + ms);
    },
    close() {
      decks.delete(this);
    },
  });
  const add = (title, { fail = () => undefined, ...cues } = {}) => {
    const levels = { start_ms: 0, segue_ms: 8000, end_ms: 10_000, gain_db: 0, ...cues };
    const entry = new Entry({ title }, levels, async () => {
      loads.push(title);
      const failure = await fail();
      if (failure) return failure;
      const deck = newDeck(title, levels);
      decks.add(deck);
      return { deck, levels };
    });
    order.add(entry);
    return entry;
  };
  const run = async durationMs => {
    await settle();
    for (const endMs = nowMs + durationMs; nowMs < endMs; await settle()) {
      nowMs += STEP_MS;
      for (const deck of decks) if (!deck.isPaused) deck.positionMs += STEP_MS;
      context.mock.timers.tick(STEP_MS);
      order.tick();
    }
  };
  return { order, decks, starts, loads, add, run };
}

test("tracks overlap from the segue point, a very short one is not skipped, and all decks are closed", async context => {
  const { order, decks, starts, add, run } = studio(context);
  add("a", { start_ms: 1000 });
  add("jingle", { segue_ms: 150, end_ms: 150 });
  add("b");
  await run(0);
  assert.equal(order.totalLeftMs, 17_150);
  order.play();
  await run(7500);
  assert.deepEqual([starts, decks.size], [["a at 0", "jingle at 7000", "b at 7150"], 2]);
  await run(10_000);
  assert.deepEqual([order.isPlaying, order.current, decks.size], [false, undefined, 0]);
});

test("only the next three tracks are loaded, also after a move", async context => {
  const { order, decks, loads, add, run } = studio(context);
  const entries = [..."abcde"].map(title => add(title));
  await run(0);
  order.move(entries[4], 0);
  await run(0);
  assert.deepEqual([loads.join(""), decks.size], ["abce", 3]);
});

test("missing and unreachable tracks cause no silence, and an unreachable one plays once it arrives", async context => {
  const { order, starts, add, run } = studio(context);
  let isDown = true;
  add("a");
  add("deleted", { fail: () => ({ problem: "Gone.", isFinal: true }) });
  for (const title of "xyz") add(title, { fail: () => isDown && UNREACHABLE });
  add("b");
  await run(0);
  order.play();
  await run(9000);
  isDown = false;
  await run(8000);
  assert.deepEqual(starts, ["a at 0", "b at 8000", "x at 16000"]);
});

test("the list continues by itself after an outage that outlasts the loaded music", async context => {
  const { order, starts, add, run } = studio(context);
  let isDown = true;
  add("a");
  add("b", { fail: () => isDown && UNREACHABLE });
  await run(0);
  order.play();
  await run(15_000);
  assert.deepEqual([order.isPlaying, order.current], [true, undefined]);
  isDown = false;
  await run(2100);
  assert.match(starts[1], /^b at/);
});

test("a track that breaks off is reported, and the next starts at once", async context => {
  const { order, starts, add, run } = studio(context);
  const [first] = [add("a"), add("b")];
  await run(0);
  order.play();
  await run(1000);
  order.current.deck.problem = "damaged";
  await run(STEP_MS);
  assert.deepEqual([starts, order.broken.entry], [["a at 0", "b at 1050"], first]);
});

test("without automatic segues, a track plays to its end and the next waits", async context => {
  const { order, starts, add, run } = studio(context);
  add("a");
  add("b");
  order.isAutomatic = false;
  await run(0);
  order.play();
  await run(12_000);
  assert.deepEqual([starts, order.isPlaying], [["a at 0"], false]);
  order.play();
  assert.equal(starts[1], "b at 12000");
});

test("a chosen track overtakes a slow download, and the current one plays until then", async context => {
  const { order, starts, add, run } = studio(context);
  add("a");
  add("slow", { fail: () => new Promise(() => {}) });
  const chosen = add("chosen");
  await run(0);
  order.play();
  order.playNow(chosen);
  assert.equal(order.current.entry.tags.title, "a");
  await run(STEP_MS);
  assert.deepEqual(starts, ["a at 0", "chosen at 50"]);
});

test("a pause keeps the play's id, and the same track played again gets another", async context => {
  const { order, add, run } = studio(context);
  add("a");
  add("a");
  await run(0);
  order.play();
  const { id } = order.current;
  order.pause();
  await run(20_000);
  order.play();
  assert.equal(order.current.id, id);
  order.next();
  assert.notEqual(order.current.id, id);
});

test("a full list rejects another track", context => {
  const { order, add } = studio(context);
  for (let count = 0; count < ENTRIES_MAX; count++) add("a");
  assert.throws(() => add("b"), /list is full/);
  assert.equal(order.upcoming.length, ENTRIES_MAX);
});

test("the time left counts only within a period that has an end", () => {
  const periods = [
    { from_ms: 100, until_ms: 200 },
    { from_ms: 300, until_ms: null },
  ];
  const left = [99, 100, 199, 200, 300].map(nowMs => timeLeftMs(periods, nowMs));
  assert.deepEqual(left, [Infinity, 100, 1, Infinity, Infinity]);
  assert.deepEqual([0, 1, 59_001, 3_600_000, Infinity].map(clockText), ["0:00", "0:01", "1:00", "1:00:00", "–"]);
  const warnings = [300_001, 300_000, 60_000].map(ms => endWarning(ms).replace("Your time ends in less than ", ""));
  assert.deepEqual(warnings, ["", "5 minutes.", "a minute."]);
});
