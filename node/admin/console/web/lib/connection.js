// Chooses the node that the console talks to, and switches to another when that node dies or hangs.

import { isLoggedIn, session, setSession } from "./session.js";

/** How often the node in use is checked. Each check also renews the ticket. */
const CHECK_INTERVAL_MS = 3000;
/** A hung node keeps its connections open, so only a timeout detects it. */
const CHECK_TIMEOUT_MS = 3000;
/** A check queues behind an upload or a download that fills the connection. */
const CHECK_DURING_TRANSFER_TIMEOUT_MS = 30_000;
/** Longer than a check, so that a slow connection is not mistaken for an outage. */
const SEARCH_TIMEOUT_MS = 8000;
/** The node in use gets this head start, so that a short network outage in the browser does not cause a switch. */
const HEAD_START_MS = 500;

let base = location.origin;
let reachable = true;
let transfers = 0;
let inUse = new AbortController();
/** @type {Promise<void> | undefined} */
let checking;

/** Fires `change` after each check of the node in use. */
export const connectionEvents = new EventTarget();

/** The origin of the node in use. */
export const nodeBase = () => base;
/** Whether the node in use is the one that served this page, and therefore has the cookie. */
export const isHomeNode = () => base === location.origin;
/** Whether any node responded to the last check. */
export const isReachable = () => reachable;
/** A signal that aborts when the node in use is given up. */
export const nodeSignal = () => inUse.signal;

/**
 * The options with which `fetch` authenticates at a node.
 * @param {string} node
 * @returns {{credentials: RequestCredentials, headers: Record<string, string>}}
 */
export function credentialsFor(node) {
  const { csrf_token, ticket } = session();
  if (node !== location.origin) return { credentials: "omit", headers: { Authorization: `Bearer ${ticket}` } };
  return { credentials: "same-origin", headers: csrf_token ? { "X-CSRF-Token": csrf_token } : {} };
}

/**
 * Switches to a node that is known to respond.
 * @param {string} node
 */
export function useNode(node) {
  if (node === base) return;
  base = node;
  abortRequests();
}

function abortRequests() {
  inUse.abort();
  inUse = new AbortController();
}

/** Forgets the session. The next login goes to the node that served this page. */
export function endSession() {
  useNode(location.origin);
  setSession(null);
}

/**
 * Runs an upload or a download. A slow node is not given up meanwhile, because a switch would abort the transfer.
 * @template T
 * @param {() => Promise<T>} transfer
 */
export function whileTransferring(transfer) {
  transfers++;
  return transfer().finally(() => transfers--);
}

/** The origins of the other nodes. A page that was loaded securely never sends its ticket in plain text. */
export function otherNodes() {
  const isSecure = (/** @type {URL} */ url) =>
    url.protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname);
  const urls = [location.origin, ...session().nodes]
    .map(text => new URL(text))
    .filter(url => !isSecureContext || isSecure(url) || url.origin === location.origin);
  return [...new Set(urls.map(url => url.origin))].filter(origin => origin !== base);
}

class SessionEnded extends Error {}

/**
 * @param {string} node
 * @param {AbortSignal} signal
 * @returns {Promise<{node: string, renewed: Api.Session}>}
 */
async function probe(node, signal) {
  const response = await fetch(`${node}/api/v1/session`, { ...credentialsFor(node), cache: "no-store", signal });
  if (response.status === 401 && node === base) throw new SessionEnded();
  if (!response.ok) throw new Error(`${node} responded with status ${response.status}`);
  return { node, renewed: await response.json() };
}

/** Probes all nodes at once, and returns the first that accepts the session. */
async function search() {
  const finished = new AbortController();
  const signal = AbortSignal.any([finished.signal, AbortSignal.timeout(SEARCH_TIMEOUT_MS)]);
  const headStart = new Promise(resolve => setTimeout(resolve, HEAD_START_MS));
  try {
    return await Promise.any([
      probe(base, signal),
      ...otherNodes().map(node => headStart.then(() => probe(node, signal))),
    ]);
  } finally {
    finished.abort();
  }
}

async function probeNodeInUse() {
  const timeout = AbortSignal.timeout(CHECK_TIMEOUT_MS);
  try {
    return await probe(base, timeout);
  } catch (error) {
    if (!timeout.aborted || transfers === 0) throw error;
    return probe(base, AbortSignal.any([inUse.signal, AbortSignal.timeout(CHECK_DURING_TRANSFER_TIMEOUT_MS)]));
  }
}

async function check() {
  const before = session();
  try {
    const found = await probeNodeInUse().catch(error => {
      if (error instanceof SessionEnded) throw error;
      return search();
    });
    // The user logged out or in meanwhile.
    if (session() !== before) return;
    reachable = true;
    useNode(found.node);
    setSession(found.renewed);
  } catch (error) {
    if (session() !== before) return;
    const errors = error instanceof AggregateError ? error.errors : [error];
    reachable = errors.some(cause => cause instanceof SessionEnded);
    if (reachable) endSession();
    else abortRequests();
  }
  connectionEvents.dispatchEvent(new Event("change"));
}

/** Checks the node in use now, and switches to another node if it does not respond. */
export async function failOver() {
  if (!isLoggedIn()) return;
  checking ??= check().finally(() => {
    checking = undefined;
  });
  await checking;
}

export function watchConnection() {
  setInterval(failOver, CHECK_INTERVAL_MS);
  addEventListener("online", failOver);
}
