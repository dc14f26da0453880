// The console's pages. The route `#/NAME/…` loads pages/MODULE.js on demand.

import { canCreateMounts, isDj, isOwner } from "../lib/session.js";

/**
 * @typedef {object} Route
 * @property {string} name
 * @property {string} module
 * @property {() => boolean} isAllowed
 * @property {boolean} [hasStylesheet] Whether pages/MODULE.css exists.
 * @property {{label: string, icon: string, group: string}} [menu]
 * @property {string} [parent] The route that the menu marks instead of this one.
 */

const isStaff = () => !isDj();

/** The first route that a user may open is their home page. @type {Route[]} */
export const ROUTES = [
  {
    name: "overview",
    module: "overview",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Overview", icon: "overview", group: "Station" },
  },
  {
    name: "mounts",
    module: "mounts",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Mounts", icon: "radio", group: "Station" },
  },
  { name: "new-mount", module: "new-mount", isAllowed: canCreateMounts, parent: "mounts" },
  {
    name: "music",
    module: "music",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Music", icon: "music", group: "Station" },
  },
  {
    name: "schedule",
    module: "schedule",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Schedule", icon: "calendar", group: "Station" },
  },
  {
    name: "episodes",
    module: "episodes",
    isAllowed: isStaff,
    menu: { label: "Episodes", icon: "headphones", group: "Station" },
  },
  {
    name: "statistics",
    module: "statistics",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Statistics", icon: "chart", group: "Station" },
  },
  {
    name: "recordings",
    module: "recordings",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Recordings", icon: "disc", group: "Station" },
  },
  { name: "files", module: "files", isAllowed: isStaff, menu: { label: "Files", icon: "file", group: "Station" } },
  { name: "bin", module: "bin", isAllowed: canCreateMounts, menu: { label: "Bin", icon: "trash", group: "Station" } },
  {
    name: "servers",
    module: "servers",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Servers", icon: "server", group: "Administration" },
  },
  { name: "bans", module: "bans", isAllowed: isOwner, menu: { label: "Bans", icon: "ban", group: "Administration" } },
  {
    name: "domain",
    module: "domain",
    isAllowed: isOwner,
    hasStylesheet: true,
    menu: { label: "Domain", icon: "link", group: "Administration" },
  },
  {
    name: "people",
    module: "people",
    isAllowed: isOwner,
    hasStylesheet: true,
    menu: { label: "People", icon: "users", group: "Administration" },
  },
  {
    name: "settings",
    module: "settings",
    isAllowed: isStaff,
    hasStylesheet: true,
    menu: { label: "Settings", icon: "settings", group: "Administration" },
  },
  {
    name: "dj",
    module: "dj",
    isAllowed: isDj,
    hasStylesheet: true,
    menu: { label: "My show", icon: "mic", group: "DJ" },
  },
];

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    // A stray percent sign in a typed address stands for itself.
    return segment;
  }
}

/**
 * Splits a fragment such as "#/mounts/live.mp3/djs?x=1". A DJ has only one page, whatever the fragment says.
 * @param {string} hash
 */
export function parseRoute(hash) {
  const [path, ...query] = hash.replace(/^#\/?/, "").split("?");
  const [name, ...params] = path.split("/").filter(Boolean).map(decode);
  const route = ROUTES.find(candidate => (name && !isDj() ? candidate.name === name : candidate.isAllowed()));
  return { route, params, query: new URLSearchParams(query.join("?")) };
}
