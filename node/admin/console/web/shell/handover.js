// Carries a login in the address: from `radioctl console`, and from a dead node's console to another node's.
// The secret is in the fragment, which browsers send to no server.

import { isHomeNode, isReachable, nodeBase } from "../lib/connection.js";
import { isLoggedIn, session } from "../lib/session.js";
import { toast } from "../lib/toast.js";
import { holdReason, leaveFor } from "./holds.js";

/** A move that has not loaded the other node's page by then may be tried again. */
const MOVE_TIMEOUT_MS = 15_000;
let lastMove = { target: "", atMs: 0 };

/** Removes a login link or a ticket from the address and the history, and returns it. */
export function takeSecret() {
  const fields = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B"));
  const kind = ["link", "ticket"].find(name => location.hash.startsWith(`#${name}=`));
  if (!kind) return null;
  const next = fields.get("next") ?? "";
  history.replaceState(null, "", `${location.pathname}#${next.startsWith("/") ? next : "/"}`);
  return { login: { [kind]: fields.get(kind) }, hasMoved: fields.has("next") };
}

/** @param {boolean} hasMoved */
export function announceMove(hasMoved) {
  if (hasMoved) toast(`The previous server stopped responding, so the console moved to ${location.host}.`, "info");
}

/** Opens the current route in the console of the node in use. */
export function move() {
  const target = nodeBase() + location.hash;
  if (target === lastMove.target && performance.now() - lastMove.atMs < MOVE_TIMEOUT_MS) return;
  lastMove = { target, atMs: performance.now() };
  const [ticket, next] = [session().ticket ?? "", location.hash.slice(1) || "/"].map(encodeURIComponent);
  leaveFor(`${nodeBase()}/admin/#ticket=${ticket}&next=${next}`);
}

/** Whether the node that served this page has been replaced by one that responds. */
export function shouldMove() {
  return isLoggedIn() && !isHomeNode() && isReachable();
}

/** Moves unless that would lose something. A dialog may show a password, and an error may report a lost change. */
export function moveIfIdle() {
  const isInUse = document.querySelector("dialog[open], [aria-busy], .toast.tone-bad, [data-in-use]");
  if (shouldMove() && !holdReason({ unloads: true }) && !isInUse) move();
}
