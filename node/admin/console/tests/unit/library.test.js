import "./support.js";

import assert from "node:assert/strict";
import { test } from "node:test";

import { ancestorsOf, cleanFolder } from "../../web/pages/music/paths.js";
import { firstBatch } from "../../web/pages/music/playlist-filling.js";
import { Selection } from "../../web/pages/music/selection.js";
import { tagEdit } from "../../web/pages/music/tags.js";
import { skipReason, uploadSummary } from "../../web/pages/music/upload-rules.js";

test("a skipped audio file is told apart from a file without audio", () => {
  const reasons = {
    ".chosen by itself.xyz": null,
    ".music/a.MP3": null,
    "a/...And more/...And more.flac": null,
    "a/#recycle/b.mp3": "hidden",
    "a/.Trash/b.mp3": "hidden",
    "a/b.wma": "unsupported",
    "a/._b.mp3": "other",
    "a/cover.jpg": "other",
  };
  for (const [path, reason] of Object.entries(reasons))
    assert.equal(skipReason({ file: { type: "" }, path }), reason, path);
  assert.equal(skipReason({ file: { type: "audio/x-rare" }, path: "a/b.rare" }), "unsupported");
  assert.equal(skipReason({ file: { type: "audio/x-mpegurl" }, path: "a/b.m3u" }), "other");
});

test("the summary does not call a replacement an addition", () => {
  assert.equal(
    uploadSummary(outcome => Number(outcome === "replaced"), 2),
    "Replaced the audio of 1 track. 2 to go.",
  );
});

test("an edit of several tracks has only the fields that were changed", () => {
  const tracks = [
    { artist: "A", album: "Same", genre: "Pop", year: 1990 },
    { artist: "B", album: "Same", genre: "", year: null },
  ];
  const untouched = { artist: "", album: "Same", genre: "", year: "" };
  assert.deepEqual(tagEdit(tracks, untouched), {});
  assert.deepEqual(tagEdit(tracks, { ...untouched, album: "", year: "2001" }), { album: "", year: 2001 });
  assert.deepEqual(tagEdit(tracks, untouched, ["genre", "year"]), { genre: "", year: 0 });
});

test("a selection spans pages, and a range stays on one", () => {
  const selection = new Selection();
  const show = ids => selection.setShown([...ids].map(id => ({ id })));
  const chosen = () => selection.tracks.map(track => track.id).join("");
  show("abcd");
  selection.toggle("d", { isRange: false });
  selection.toggle("b", { isRange: true });
  assert.equal(chosen(), "dbc");
  selection.toggle("c", { isRange: true });
  show("efg");
  selection.toggle("f", { isRange: true });
  assert.equal(chosen(), "df");
});

test("folders are spelled as the node spells them", () => {
  assert.equal(cleanFolder(" /Cafe\u0301//Live/ "), "Café/Live");
  assert.deepEqual(ancestorsOf("a/b/c"), ["", "a", "a/b"]);
});

test("a request for a nearly full playlist stays within the node's limit", () => {
  const kept = { tracks: Array(9000).fill("0123456789abcdef"), folders: [] };
  const batch = firstBatch(Array(1000).fill("音\\".repeat(50)), kept);
  const bytes = Buffer.byteLength(JSON.stringify({ content: { ...kept, tracks: [...kept.tracks, ...batch] } }));
  assert.ok(bytes > 240_000 && bytes < 256 << 10, String(bytes));
  assert.equal(firstBatch(["x".repeat(300_000), "y"], kept).length, 1);
});
