// The current login. The server enforces its rights; the console uses them only to hide controls.

/**
 * @typedef {object} Session
 * @property {string} kind
 * @property {string} name
 * @property {string | null} role
 * @property {string[]} prefixes The mounts that an operator may change.
 * @property {string | null} mount The mount of a DJ.
 * @property {string} csrf_token
 * @property {string} ticket Stands in for the cookie at other nodes, for a few minutes.
 * @property {string[]} nodes The base URLs of all nodes.
 * @property {string} timezone
 * @property {string} station_name
 */

/** @type {Session} */
const ANONYMOUS = {
  kind: "", name: "", role: null, prefixes: [], mount: null, csrf_token: "", ticket: "", nodes: [], timezone: "UTC", station_name: "",
};
let current = ANONYMOUS;

/** Fires `change` after a login, a logout and each refresh of the session. */
export const sessionEvents = new EventTarget();

export function session() {
  return current;
}

/** @param {Session | null} next */
export function setSession(next) {
  current = next ?? ANONYMOUS;
  sessionEvents.dispatchEvent(new Event("change"));
}

export const isLoggedIn = () => current !== ANONYMOUS;
export const isDj = () => current.kind === "dj";
export const isOwner = () => current.role === "owner";
export const canCreateMounts = () => isOwner() || current.role === "operator";

/** @param {string} mount */
export function canEdit(mount) {
  return isOwner() || (current.role === "operator" && current.prefixes.some(prefix => mount.startsWith(prefix)));
}
