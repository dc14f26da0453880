// The nodes and the timers are mocks, so these tests use neither the network nor real time.

import assert from "node:assert/strict";
import { afterEach, beforeEach, mock, test } from "node:test";

import { HOME } from "./support.js";
import { api } from "../../web/lib/api.js";
import * as connection from "../../web/lib/connection.js";
import { isLoggedIn, session, setSession } from "../../web/lib/session.js";

const B = "https://b.test";
const C = "https://c.test";
const LOGIN = { ...session(), csrf_token: "csrf", ticket: "ticket", nodes: [HOME, B, C] };
const HUNG = { delayMs: 3_600_000 };
const STEP_MS = 100;

/** A node that is not listed refuses connections. @type {Record<string, {status?: number, delayMs?: number}>} */
let nodes;
/** @type {string[]} */
let requests;

/** @type {(url: string, options: {method?: string, signal: AbortSignal}) => Promise<Response>} */
async function fetchFromNodes(url, { method = "GET", signal }) {
  signal.throwIfAborted();
  requests.push(`${method} ${url}`);
  const { origin } = new URL(url);
  if (!nodes[origin]) throw new TypeError("connection refused");
  const { status = 200, delayMs = STEP_MS } = nodes[origin];
  await new Promise((resolve, reject) => {
    setTimeout(resolve, delayMs);
    signal.addEventListener("abort", () => reject(signal.reason));
  });
  return Response.json({ ...LOGIN, ticket: `from ${origin}` }, { status });
}

/**
 * Advances the timers by a minute, which is longer than any check.
 * @template T
 * @param {Promise<T>} pending
 */
async function finish(pending) {
  for (let ms = 0; ms < 60_000; ms += STEP_MS) {
    await new Promise(globalThis.setImmediate);
    mock.timers.tick(STEP_MS);
  }
  return pending;
}

/** @param {typeof nodes} running */
async function chosenNode(running) {
  nodes = running;
  await finish(connection.failOver());
  return connection.nodeBase();
}

beforeEach(() => {
  mock.timers.enable({ apis: ["setTimeout"] });
  mock.method(AbortSignal, "timeout", (/** @type {number} */ ms) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), ms);
    return controller.signal;
  });
  Object.assign(globalThis, { fetch: fetchFromNodes, isSecureContext: true });
  requests = [];
  connection.endSession();
  setSession(LOGIN);
});
afterEach(() => mock.reset());

test("concurrent checks of a healthy node share one request, which renews the ticket", async () => {
  nodes = { [HOME]: {}, [B]: {} };
  await finish(Promise.all([connection.failOver(), connection.failOver()]));
  assert.deepEqual(requests, [`GET ${HOME}/api/v1/session`]);
  assert.equal(session().ticket, `from ${HOME}`);
});

for (const [fault, home] of Object.entries({ dead: undefined, hung: HUNG, failing: { status: 503 } })) {
  test(`the fastest other node replaces a ${fault} node`, async () => {
    const earlierRequests = connection.nodeSignal();
    assert.equal(await chosenNode({ [HOME]: home, [B]: { delayMs: 1000 }, [C]: {} }), C);
    assert.ok(earlierRequests.aborted);
    assert.ok(!connection.nodeSignal().aborted);
  });
}

test("a short outage of the browser's network causes no switch", async () => {
  nodes = {};
  connection.failOver();
  assert.equal(await chosenNode({ [HOME]: { delayMs: 400 }, [B]: {} }), HOME);
});

test("the console returns to the first node only if its replacement fails", async () => {
  assert.equal(await chosenNode({ [B]: {} }), B);
  assert.equal(await chosenNode({ [HOME]: {}, [B]: {} }), B);
  assert.equal(await chosenNode({ [HOME]: {} }), HOME);
});

test("a slow node is kept only during a transfer", async () => {
  const running = { [HOME]: { delayMs: 10_000 }, [B]: {} };
  assert.equal(await connection.whileTransferring(() => chosenNode(running)), HOME);
  assert.equal(await chosenNode(running), B);
});

test("the session outlasts an outage of all nodes", async () => {
  await chosenNode({});
  assert.ok(!connection.isReachable());
  assert.equal(await chosenNode({ [C]: {} }), C);
  assert.ok(connection.isReachable());
});

test("only the node in use can end the session", async () => {
  await chosenNode({ [B]: { status: 401 } });
  assert.ok(isLoggedIn());
  await chosenNode({ [HOME]: { status: 401 }, [B]: {} });
  assert.ok(!isLoggedIn());
});

test("a late response does not undo a logout", async () => {
  setTimeout(connection.endSession, 500);
  await chosenNode({ [HOME]: { delayMs: 1000 } });
  assert.ok(!isLoggedIn());
});

test("the first node gets the cookie, and the others get the ticket", () => {
  assert.deepEqual(connection.credentialsFor(HOME), {
    credentials: "same-origin",
    headers: { "X-CSRF-Token": "csrf" },
  });
  assert.deepEqual(connection.credentialsFor(B), { credentials: "omit", headers: { Authorization: "Bearer ticket" } });
});

test("a secure page uses plain HTTP only on loopback", () => {
  const loopback = ["http://localhost:8000", "http://127.0.0.2", "http://[::1]"];
  const remote = ["http://c.test", "http://localhost.test"];
  setSession({ ...LOGIN, nodes: [HOME, B, `${B}:443/`, ...loopback, ...remote] });
  assert.deepEqual(connection.otherNodes(), [B, ...loopback]);
  globalThis.isSecureContext = false;
  assert.deepEqual(connection.otherNodes(), [B, ...loopback, ...remote]);
});

test("a read is repeated at the next node", async () => {
  nodes = { [B]: {} };
  await finish(api.get("status"));
  assert.equal(requests.at(-1), `GET ${B}/api/v1/status`);
});

test("a change is never repeated", async () => {
  nodes = { [B]: {} };
  await finish(assert.rejects(api.post("mounts", {}), /may not have been saved/));
  const changes = requests.filter(request => request.startsWith("POST"));
  assert.deepEqual(changes, [`POST ${HOME}/api/v1/mounts`]);
  assert.equal(connection.nodeBase(), B);
});
