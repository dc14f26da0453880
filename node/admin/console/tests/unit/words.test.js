import assert from "node:assert/strict";
import { test } from "node:test";

import { priorityText, withLabel } from "../../web/lib/words.js";
import { changeText, withBinOutcomes } from "../../web/pages/parts/changes.js";

test("changes are described without stored terms and keys", () => {
  for (const [action, target, text] of [
    ["source lease deleted", "/live.mp3", "Source disconnected: /live.mp3"],
    ["setting changed", "station-color", "Setting changed: Colour"],
    ["setting changed", "of-a-later-release", "Setting changed: Of a later release"],
    ["key changed", "autoradio/cluster/alerts", "Alerts changed"],
    ["member deleted", "autoradio/members/host2", "Server removed: host2"],
    ["join token made", "00000000000000ff", "Command to add a server created"],
    ["upload written", "20270105-2000 of show 00000000000000ff", "Upload written: 20270105-2000"],
    ["mount created", "/node-lease.mp3", "Mount created: /node-lease.mp3"],
  ])
    assert.equal(changeText({ action, target }), text);
});

test("an item that left the bin was either restored or deleted for good", () => {
  const log = [
    [1, "mount created", "/a"],
    [2, "mount deleted", "/a"],
    [3, "mount created", "/a"],
    [3, "item taken from the bin", "mount /a"],
    [4, "2 items taken from the bin", "track a.mp3, track b.mp3"],
  ].map(([at_ms, action, target]) => ({ at_ms, who: "olga", action, target }));
  assert.deepEqual(withBinOutcomes(log).map(changeText), [
    "Mount created: /a",
    "Mount deleted: /a",
    "Item restored from the bin: mount /a",
    "2 items deleted for good: track a.mp3, track b.mp3",
  ]);
});

test("a rejected setting is named by its label, and the user's words stay", () => {
  const reworded = text => withLabel(new Error(text), ["moved_to", "moved-to"], "Moved to").message;
  assert.equal(reworded("moved-to must be a URL"), "Moved to must be a URL");
  assert.equal(reworded('show "moved_to": moved_to must be a URL'), 'show "moved_to": Moved to must be a URL');
  for (const text of ['"moved_to" is not a URL', "moved-too far", ""]) assert.equal(reworded(text), text);
});

test("a priority says who goes first", () => {
  assert.deepEqual([-1, 0, 5, 10, 20].map(priorityText), [
    "Gives way to the encoder",
    "Equal to the encoder",
    "After normal DJs (5)",
    "Normal",
    "Before normal DJs (20)",
  ]);
});
