import "./support.js";

import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";

import { manualHref } from "../../web/lib/manual.js";
import { ROUTES, helpSection, parseRoute } from "../../web/shell/routes.js";

const WEB = new URL("../../web/", import.meta.url);
const DOCS = new URL("../../../../../docs/", import.meta.url);

const sources = readdirSync(WEB, { recursive: true })
  .filter(name => name.endsWith(".js"))
  .map(name => ({ name, text: readFileSync(new URL(name, WEB), "utf8") }));

/** The anchors that mdBook gives a page's headings. */
function anchorsOf(markdown) {
  const headings = markdown.replace(/^```.*?^```/gms, "").matchAll(/^#+ (.*)$/gm);
  const seen = new Map();
  return [...headings].map(([, heading]) => {
    const text = heading.replace(/\[(.*?)\]\(.*?\)/g, "$1").toLowerCase();
    const anchor = text.replace(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(" ", "-");
    const repeats = seen.get(anchor) ?? 0;
    seen.set(anchor, repeats + 1);
    return repeats ? `${anchor}-${repeats}` : anchor;
  });
}

/** Why a link would lead nowhere, or null. */
function faultOf(section) {
  const [page, anchor] = section.split("#");
  if (!existsSync(new URL(page, DOCS))) return "no such page";
  if (!readFileSync(new URL("SUMMARY.md", DOCS), "utf8").includes(`(${page})`)) return "the page is not in the book";
  return !anchor || anchorsOf(readFileSync(new URL(page, DOCS), "utf8")).includes(anchor) ? null : "no such heading";
}

test("anchors drop punctuation, skip code blocks and number repeats", () => {
  const page = "# Let's Encrypt\n```\n# a comment\n```\n## Set up `low`, [now](a.md)\n## Let's Encrypt\n";
  assert.deepEqual(anchorsOf(page), ["lets-encrypt", "set-up-low-now", "lets-encrypt-1"]);
});

test("a missing page or heading is found", () => {
  const faults = ["security.md#api-tokens", "security.md#api-token", "secure.md"].map(faultOf);
  assert.deepEqual(faults, [null, "no such heading", "no such page"]);
});

test("every link to the manual leads to a page and a heading", () => {
  const links = sources.flatMap(({ name, text }) =>
    [...text.matchAll(/["`]([\w/-]+\.md(?:#[^"`]*)?)["`]/g)].map(([, section]) => ({ name, section })),
  );
  assert.ok(links.length > ROUTES.length);
  assert.deepEqual(
    links.map(link => ({ ...link, fault: faultOf(link.section) })).filter(link => link.fault),
    [],
  );
});

test("no script writes the manual's address itself, which would escape that check", () => {
  const writers = sources.filter(({ text }) => text.includes("/static/manual")).map(({ name }) => name);
  assert.deepEqual(writers, ["lib/manual.js"]);
});

test("every page and every advice has a section", () => {
  assert.deepEqual(
    ROUTES.filter(route => faultOf(route.help)),
    [],
  );
  const types = readFileSync(new URL("../api.d.ts", WEB), "utf8");
  const actions = JSON.parse(`[${/type Advice = \{ action: (.*?);/.exec(types)[1].replaceAll(" |", ",")}]`);
  const { text } = sources.find(({ name }) => name === "lib/advice.js");
  const lacking = actions.filter(action => !new RegExp(`\\b${action}: \\{[^}]*help: "[^"]+\\.md`).test(text));
  assert.deepEqual(lacking, []);
});

test("a tab has its own section, or else that of its page", () => {
  const href = hash => manualHref(helpSection(parseRoute(hash).route, parseRoute(hash).params));
  assert.equal(href("#/mounts/live.mp3/fallback"), "/static/manual/streaming/fallbacks.html");
  assert.equal(href("#/mounts/fallback"), "/static/manual/operating/console.html#mounts");
  assert.equal(href("#/people/constructor"), "/static/manual/security.html#users-and-roles");
  assert.equal(href("#/on-air"), "/static/manual/operating/console.html#on-air");
});
