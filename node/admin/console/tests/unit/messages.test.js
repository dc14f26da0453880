import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { useZone } from "./support.js";
import { plainWords, withoutCommands } from "../../web/lib/messages.js";

test("no field of the API that has a unit reaches a person", () => {
  const types = readFileSync(new URL("../../api.d.ts", import.meta.url), "utf8");
  const fields = new Set(types.match(/\b[a-z_]+_(ms|s|db|hz|bytes)(?=\??:)/g));
  assert.ok(fields.has("until_ms") && fields.has("max_age_s"));
  for (const field of fields) assert.doesNotMatch(plainWords(`give ${field}, or less`), /_/, field);
});

test("a field of the form is named by its label", () => {
  const labels = new Map([["first_date", "“First day”"]]);
  assert.equal(plainWords("until_ms is before first_date.", labels), "“Until” is before “First day”.");
});

test("store keys and ids are left out, and times are local", () => {
  useZone("Europe/Berlin");
  for (const [message, text] of [
    ["autoradio/cluster/hooks: at most 20 webhooks", "at most 20 webhooks"],
    ["no track 00112233aabbccdd", "no such track"],
    ["the track 00112233aabbccdd is damaged", "the track is damaged"],
    ["anna may send until 2027-01-05 23:30:00 UTC", "anna may send until Wed 6 Jan 2027, 00:30"],
    ["missing since 2027-07-05T10:00:01.5Z.", "missing since Mon 5 Jul 2027, 12:00."],
  ])
    assert.equal(plainWords(message), text);
});

test("the user's own words stay", () => {
  for (const text of ['no show "until_ms"', "no file hit_s.mp3", "no DJ dj_anna", "/autoradio/a_ms: no source"])
    assert.equal(plainWords(text), text);
});

test("a command is left out, and the reason stays", () => {
  assert.equal(withoutCommands("it is too long; download it with: radioctl recording get --raw"), "it is too long");
  assert.equal(withoutCommands("it failed. Check radioctl status. Try again"), "it failed. Try again");
});
