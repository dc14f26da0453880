import assert from "node:assert/strict";
import { test } from "node:test";

import { parsePosition } from "../../web/pages/episodes/position.js";
import { cueEdit, cueText, cuesOf, moveCue, planSegue } from "../../web/pages/music/cues.js";
import { columnHeights, peaksOf } from "../../web/pages/music/peaks.js";

const FILE_MS = 200_000;
const SONG = { start_ms: 1000, segue_ms: 194_000, end_ms: 198_000 };
const move = (cues, name, ms) => Object.values(moveCue(cues, name, ms, FILE_MS));

test("a cue point stops at its limits", () => {
  assert.deepEqual(move(SONG, "start_ms", -Infinity), [0, 194_000, 198_000]);
  assert.deepEqual(move(SONG, "end_ms", Infinity), [1000, 194_000, FILE_MS]);
  assert.deepEqual(move(SONG, "segue_ms", 0), [1000, 183_001, 198_000]);
  assert.deepEqual(move(SONG, "segue_ms", FILE_MS), [1000, 198_000, 198_000]);
  assert.deepEqual(move(SONG, "end_ms", 0), [1000, 1251, 1251]);
});

test("the segue point gives way to the start and the end, and a cold ending stays cold", () => {
  assert.deepEqual(move(SONG, "end_ms", 100_000), [1000, 100_000, 100_000]);
  assert.deepEqual(move(SONG, "start_ms", 196_000), [196_000, 196_251, 198_000]);
  assert.deepEqual(move(cuesOf({ ...SONG, segue_ms: null }), "end_ms", 199_000), [1000, 199_000, 199_000]);
});

test("the shortest jingle keeps valid cue points", () => {
  const jingle = { start_ms: 0, segue_ms: 250, end_ms: 250 };
  for (const name of Object.keys(jingle))
    for (const ms of [-Infinity, Infinity]) assert.deepEqual(moveCue(jingle, name, ms, 250), jingle);
});

test("only moved cue points are saved, and the segue point with the end", () => {
  assert.deepEqual(cueEdit(SONG, SONG), {});
  assert.deepEqual(cueEdit(SONG, { ...SONG, start_ms: 0 }), { start_ms: 0 });
  assert.deepEqual(cueEdit(SONG, { ...SONG, end_ms: 199_000 }), { segue_ms: 194_000, end_ms: 199_000 });
});

test("a position survives its field to the millisecond", () => {
  assert.deepEqual([0, 1500, 185_250, 59_999].map(cueText), ["0:00.0", "0:01.5", "3:05.25", "0:59.999"]);
  for (const ms of [1, 10_000, 60_000, 7_200_123]) assert.equal(parsePosition(cueText(ms)), ms);
});

test("the next track starts at the segue point, from its own start and at its own level", () => {
  const jingle = { start_ms: 300, segue_ms: null, end_ms: 2300, loudness_lufs: null, gain_db: 0 };
  const song = { ...SONG, loudness_lufs: -10, gain_db: 2 };
  assert.deepEqual(planSegue(song, jingle), [
    { atMs: 0, fromMs: 188_000, toMs: 198_000, gainDb: -4 },
    { atMs: 6000, fromMs: 300, toMs: 2300, gainDb: 0 },
  ]);
  assert.deepEqual(planSegue(jingle, song)[1], { atMs: 2000, fromMs: 1000, toMs: 7000, gainDb: -4 });
});

test("a click in one channel shows at its place at every zoom", () => {
  const right = new Float32Array(80_000);
  right[60_000] = -0.25;
  const peaks = peaksOf([new Float32Array(80_000), right], 8000);
  assert.deepEqual(columnHeights(peaks, { fromMs: 0, toMs: 10_000 }, 5), [0, 0, 0, 1, 0]);
  assert.deepEqual(columnHeights(peaks, { fromMs: 7499, toMs: 7503 }, 4), [0, 1, 1, 0]);
  assert.deepEqual(columnHeights(peaksOf([new Float32Array(10)], 8000), { fromMs: 0, toMs: 100 }, 2), [0, 0]);
});
