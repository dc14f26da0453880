import assert from "node:assert/strict";
import { test } from "node:test";
import { Titles } from "../../web/pages/dj/titles.js";

const settle = () => new Promise(setImmediate);

test("the first title is sent on connecting, again after a failover, and never off air", async () => {
  const sent = [];
  const titles = new Titles(async ({ title }) => sent.push(title));
  titles.follow({ title: "rehearsal" });
  titles.follow({ title: "first" });
  for (const state of ["connecting", "on_air", "reconnecting", "on_air", "off"]) {
    titles.setState(state);
    await settle();
  }
  titles.follow({ title: "" });
  assert.deepEqual(sent, ["first", "first"]);
});

test("a title that fails is retried, unless a newer one has replaced it", async context => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const tried = [];
  const titles = new Titles(async ({ title }) => {
    if (tried.push(title) < 3) throw new Error("no response");
  });
  titles.setState("on_air");
  for (const title of ["old", "old", "new", "new"]) {
    titles.follow({ title });
    context.mock.timers.tick(1000);
    await settle();
    assert.equal(Boolean(titles.problem), tried.length < 3);
  }
  assert.deepEqual(tried, ["old", "old", "new"]);
});

test("a typed title stays until the music changes", async () => {
  const sent = [];
  const titles = new Titles(async ({ title }) => sent.push(title));
  titles.setState("on_air");
  titles.follow({ title: "bed", play_id: 1 });
  await titles.type("interview");
  titles.follow({ title: "bed", play_id: 1 });
  await settle();
  assert.equal(sent.at(-1), "interview");
  titles.follow({ title: "bed", play_id: 2 });
  assert.equal(sent.at(-1), "bed");
});
