import "./support.js";

import assert from "node:assert/strict";
import { test } from "node:test";

import { changedValues } from "../../web/pages/people/audit-values.js";

const labels = key => (key === "station_color" ? "Colour" : undefined);
const stored = value => (typeof value === "string" ? value : JSON.stringify(value));
const rows = (old, now) => changedValues({ old: stored(old), new: stored(now) }, labels).rows.map(Object.values);

test("an edit lists only what differs, by its label", () => {
  assert.deepEqual(rows({ hold_ms: 5000 }, { hold_ms: null, station_color: "#112233", playlist: ["a", "b"] }), [
    ["Hold", "5 s", "Not set"],
    ["Colour", "", "#112233"],
    ["Playlist", "", "a, b"],
  ]);
  const djs = library => ({ djs: { id: { library, priority: 10 }, bo_ms: { priority: 1 } } });
  assert.deepEqual(rows(djs(false), djs(true)), [["DJ id, May play from the library", "Off", "On"]]);
});

test("a new thing has no unset or internal values, and a setting's text stays text", () => {
  assert.deepEqual(rows("", { title: "One", url: null, public: false, kicked_epoch: 0 }), [["Title", "", "One"]]);
  assert.deepEqual(rows("", "false"), [["", "", "Off"]]);
  assert.deepEqual(rows("Radio", '{"a" b}'), [["", "Radio", '{"a" b}']]);
});

test("a value that the log has cut gives its complete part, and no false removal", () => {
  const shows = slot => ({ shows: [{ name: 'A, "{', times: { slots: [slot] } }, { name: "Long enough to be cut" }] });
  const entry = { old: stored(shows("Mon 8-9")), new: stored(shows("Tue 8-9")).slice(0, -12) };
  assert.deepEqual(changedValues(entry, labels), {
    rows: [{ label: 'Show A, "{, Times', before: "Mon 8-9", after: "Tue 8-9" }],
    isCut: true,
  });
});
