import assert from "node:assert/strict";
import { test } from "node:test";
import { measure } from "../../web/pages/dj/file-levels.js";
import { TAG_CHARS_MAX, readTags } from "../../web/pages/dj/file-tags.js";

const RATE_HZ = 16_000;

/** A stereo tone of 1 kHz. Each part is a peak level in dBFS and a length in seconds. */
function tone(...parts) {
  const levels = parts.flatMap(([db, seconds]) => Array(seconds * RATE_HZ).fill(10 ** (db / 20)));
  const samples = Float32Array.from(levels, (level, index) => level * Math.sin((2000 * Math.PI * index) / RATE_HZ));
  return measure([samples, samples], RATE_HZ);
}

test("a file is brought to -16 LUFS, and its silent ends are left out", () => {
  const { gain_db, ...cues } = tone([-Infinity, 1], [-23, 20], [-Infinity, 2]);
  assert.ok(Math.abs(gain_db - 7) < 0.3, String(gain_db));
  assert.deepEqual(cues, { start_ms: 1000, segue_ms: 21_000, end_ms: 21_000 });
  assert.equal(tone([-Infinity, 1]), undefined);
});

test("the next track starts in a fade, but not in a quiet last passage", () => {
  assert.ok(Math.abs(tone([-10, 10], [-30, 3]).segue_ms - 10_300) <= 100);
  assert.equal(tone([-10, 10], [-21, 6]).segue_ms, 16_000);
});

/** An ID3v2.3 tag. */
function id3(frames) {
  const body = Buffer.concat(
    frames.flatMap(([name, data]) => [Buffer.from(name), Buffer.of(0, 0, data.length >> 8, data.length, 0, 0), data]),
  );
  return Buffer.concat([Buffer.from("ID3"), Buffer.of(3, 0, 0, 0, 0, body.length >> 7, body.length & 127), body]);
}

test("ID3 tags are read after a cover, in each encoding, and are cut to the limit", async () => {
  const tag = id3([
    ["APIC", Buffer.alloc(3000, 0xff)],
    ["TPE1", Buffer.from("\0Bj\xf6rk\0", "latin1")],
    ["TIT2", Buffer.concat([Buffer.of(1), Buffer.from("\ufeff夜\nの歌", "utf16le")])],
    ["TALB", Buffer.from(`\0${"é".repeat(300)}`)],
    ["TXXX", Buffer.from("\0Label\0Own")],
  ]);
  const expected = { artist: "Björk", title: "夜 の歌", album: "é".repeat(TAG_CHARS_MAX), label: "Own", isrc: "" };
  assert.deepEqual(await readTags(new File([tag], "x.mp3")), expected);
});

test("a file without readable tags is named after the file", async () => {
  const starts = ["", "ID3\x04", "fLaC\x04", "OggS", "RIFF", "\0\0\0\0ftyp"];
  for (const content of starts.flatMap(start => [0, 0xff].map(byte => [start, Buffer.alloc(200, byte)]))) {
    const { artist, title } = await readTags(new File(content, "03_The Band - One - Two.mp3"));
    assert.deepEqual([artist, title], ["The Band", "One - Two"]);
  }
  assert.equal((await readTags(new File([], "10 Years.mp3"))).title, "10 Years");
  assert.equal((await readTags(new File([], "311 - Amber.mp3"))).artist, "311");
});
