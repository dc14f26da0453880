import assert from "node:assert/strict";
import { test } from "node:test";

import { useZone, utc } from "./support.js";
import { formatTime, zonedParts } from "../../web/lib/format.js";
import {
  around,
  changedSettings,
  colourOf,
  detailText,
  headline,
  shareText,
  ticks,
} from "../../web/pages/timeline/wording.js";

const entry = fields => ({ name: "", show: "", playlists: [], titles: 0, causes: [], ...fields });

test("a DJ without titles does not look like an outage", () => {
  const dj = entry({ kind: "dj", name: "anna", show: "Jazz" });
  assert.deepEqual([headline(dj), detailText(dj)], ["DJ anna", "Show: Jazz. On air, but sent no titles."]);
  const outage = entry({ kind: "off_air", causes: ["the DJ sends no audio", "no source is connected"] });
  assert.equal(detailText(outage), "The DJ sends no audio. Then no source is connected.");
  assert.notEqual(colourOf(dj), colourOf(outage));
});

test("a kind of a later release is not shown as on air", () => {
  assert.deepEqual([headline(entry({ kind: "new" })), colourOf({ kind: "new" })], ["Unknown", "unknown"]);
});

test("only a period without any outage shows 100 %", () => {
  assert.deepEqual([1, 0.999_999, 0, null].map(shareText), ["100 %", "99.99 %", "0 %", "–"]);
});

test("an outage has the alerts of its time and the changes just before it", () => {
  const outage = { from_ms: 3_600_000, until_ms: 3_700_000 };
  const alerts = [0, 3_650_000].map(from_ms => ({ from_ms, until_ms: from_ms + 90_000 }));
  const changes = [0, 3_500_000, 3_800_000].map(at_ms => ({ at_ms }));
  assert.deepEqual(around(outage, { alerts, changes }), { alerts: [alerts[1]], changes: [changes[1]] });
});

test("the axis follows the local clock on a short day and in a zone with an odd offset", () => {
  const labels = (from, until) => ticks({ from_ms: utc(from), until_ms: utc(until) }, zonedParts).map(formatTime);
  useZone("Europe/Berlin");
  assert.deepEqual(labels("2027-03-27T23:00", "2027-03-28T06:00"), ["00:00", "03:00", "06:00"]);
  useZone("Asia/Kathmandu");
  assert.deepEqual(labels("2027-03-27T18:00", "2027-03-27T23:00"), ["00:00", "03:00"]);
});

test("an edit names its settings, also if the log has cut its values", () => {
  const edit = { action: "mount changed", old: '{"genre":"a"}', new: '{"genre":"b","silence_after_ms":1}' };
  assert.equal(changedSettings(edit), " (genre, silence after)");
  assert.equal(changedSettings({ ...edit, old: "", new: '{"shows":[{"na…' }), " (shows)");
});
