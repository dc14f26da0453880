// The current login. The server enforces its rights; the console uses them only to hide controls.

/** @type {Api.Session} */
const ANONYMOUS = {
  kind: "",
  name: "",
  role: "",
  prefixes: [],
  mount: null,
  csrf_token: "",
  ticket: "",
  expires_ms: null,
  nodes: [],
  is_self_signed: false,
  timezone: "UTC",
  station_name: "",
  default_mount: null,
};
let current = ANONYMOUS;

/** Fires `change` after a login, a logout and each refresh of the session. */
export const sessionEvents = new EventTarget();

export function session() {
  return current;
}

/** @param {Api.Session | null} next */
export function setSession(next) {
  current = next ?? ANONYMOUS;
  sessionEvents.dispatchEvent(new Event("change"));
}

export const isLoggedIn = () => current !== ANONYMOUS;
export const isDj = () => current.kind === "dj";
export const isOwner = () => current.role === "owner";
export const canCreateMounts = () => isOwner() || current.role === "operator";
/** An operator of some mounts sees only those, and gets no totals of all mounts. */
export const seesAllMounts = () => current.role !== "operator" || current.prefixes.includes("/");

/** @param {string} mount */
export function canEdit(mount) {
  // The server shows an operator only the mounts that they manage.
  return isOwner() || (current.role === "operator" && mount.startsWith("/"));
}
