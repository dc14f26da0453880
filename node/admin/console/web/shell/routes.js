// The console's pages. The route `#/NAME/…` loads pages/NAME.js on demand.

import { canCreateMounts, isDj, isOwner } from "../lib/session.js";

/**
 * @typedef {object} Route
 * @property {string} name
 * @property {() => boolean} isAllowed
 * @property {string} help The page's section of the manual.
 * @property {Record<string, string>} [tabHelp] The sections of its tabs, by the tab's name in the address.
 * @property {number} [tabAt] The number of path segments between the route's name and the tab's name.
 * @property {string[]} [stylesheets] Their paths below pages/, without the extension.
 * @property {{label: string, icon: string, group: string, hint?: string}} [menu]
 * @property {string} [parent] The route that the menu marks instead of this one.
 */

const isStaff = () => !isDj();
const [STATION, TO_PLAY, AIRED, ADMINISTRATION] = ["Station", "Audio to play", "What has aired", "Administration"];

/** The first route that a user may open is their home page. @type {Route[]} */
export const ROUTES = [
  {
    name: "on-air",
    isAllowed: isStaff,
    help: "operating/console.md#on-air",
    stylesheets: ["on-air", "mounts/studio"],
    menu: { label: "On air", icon: "mic", group: STATION },
  },
  {
    name: "schedule",
    isAllowed: isStaff,
    help: "streaming/shows.md",
    stylesheets: ["schedule"],
    menu: { label: "Schedule", icon: "calendar", group: STATION },
  },
  {
    name: "mounts",
    isAllowed: isStaff,
    help: "operating/console.md#mounts",
    tabAt: 1,
    tabHelp: {
      listeners: "streaming/access.md",
      encoder: "streaming/encoders.md",
      djs: "streaming/djs.md",
      playlists: "streaming/playlists.md",
      programme: "streaming/programming.md#see-the-day-in-advance",
      fallback: "streaming/fallbacks.md",
      share: "streaming/listeners.md#which-url-to-publish",
      settings: "reference/settings.md",
    },
    stylesheets: ["mounts", "mounts/studio"],
    menu: { label: "Mounts", icon: "radio", group: STATION },
  },
  { name: "new-mount", isAllowed: canCreateMounts, help: "streaming/encoders.md#connect-an-encoder", parent: "mounts" },
  {
    name: "music",
    isAllowed: isStaff,
    help: "streaming/library.md",
    tabHelp: {
      track: "streaming/library.md#adjust-a-segue",
      playlists: "streaming/playlists.md",
      playlist: "streaming/programming.md",
      downloads: "streaming/downloads.md",
      missing: "operating/undo.md#missing-audio",
      unfinished: "streaming/library.md#add-music",
    },
    stylesheets: ["music"],
    menu: { label: "Music", icon: "music", group: TO_PLAY, hint: "Tracks and playlists" },
  },
  {
    name: "files",
    isAllowed: isStaff,
    help: "streaming/fallbacks.md#play-a-file",
    menu: { label: "Files", icon: "file", group: TO_PLAY, hint: "Fallbacks, intros, covers" },
  },
  {
    name: "timeline",
    isAllowed: isStaff,
    help: "operating/timeline.md",
    stylesheets: ["timeline"],
    menu: { label: "Timeline", icon: "clock", group: AIRED },
  },
  {
    name: "recordings",
    isAllowed: isStaff,
    help: "streaming/recording.md",
    stylesheets: ["recordings"],
    menu: { label: "Recordings", icon: "disc", group: AIRED, hint: "Every hour, for staff" },
  },
  {
    name: "episodes",
    isAllowed: isStaff,
    help: "streaming/podcasts.md",
    menu: { label: "Episodes", icon: "headphones", group: AIRED, hint: "Past shows, for listeners" },
  },
  {
    name: "statistics",
    isAllowed: isStaff,
    help: "operating/statistics.md#listener-statistics",
    tabHelp: {
      plays: "operating/statistics.md#the-play-log",
      spots: "operating/spots.md",
      reports: "operating/royalty-reports.md",
    },
    stylesheets: ["statistics"],
    menu: { label: "Statistics", icon: "chart", group: AIRED },
  },
  {
    name: "settings",
    isAllowed: isStaff,
    help: "operating/configuration.md#cluster-settings",
    tabHelp: { alerts: "operating/alerts.md", hooks: "operating/monitoring.md#events-and-webhooks" },
    stylesheets: ["settings"],
    menu: { label: "Settings", icon: "settings", group: ADMINISTRATION },
  },
  {
    name: "people",
    isAllowed: isOwner,
    help: "security.md#users-and-roles",
    tabHelp: { tokens: "security.md#api-tokens", audit: "security.md#the-audit-log" },
    stylesheets: ["people"],
    menu: { label: "People", icon: "users", group: ADMINISTRATION },
  },
  {
    name: "servers",
    isAllowed: isStaff,
    help: "operating/nodes.md",
    tabHelp: { checks: "operating/troubleshooting.md#run-the-diagnostics", backups: "operating/backup.md" },
    stylesheets: ["servers"],
    menu: { label: "Servers", icon: "server", group: ADMINISTRATION },
  },
  {
    name: "domain",
    isAllowed: isOwner,
    help: "operating/dns.md",
    stylesheets: ["domain"],
    menu: { label: "Domain", icon: "globe", group: ADMINISTRATION },
  },
  {
    name: "aliases",
    isAllowed: isOwner,
    help: "operating/aliases.md",
    menu: { label: "Aliases", icon: "alias", group: ADMINISTRATION },
  },
  {
    name: "bans",
    isAllowed: isOwner,
    help: "streaming/access.md#bans",
    menu: { label: "Bans", icon: "ban", group: ADMINISTRATION },
  },
  {
    name: "bin",
    isAllowed: canCreateMounts,
    help: "operating/undo.md",
    menu: { label: "Bin", icon: "trash", group: ADMINISTRATION },
  },
  {
    name: "dj",
    isAllowed: isDj,
    help: "streaming/for-djs.md",
    stylesheets: ["dj"],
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
  const route = ROUTES.find(it => (name && !isDj() ? it.name === name : it.isAllowed()));
  return { route, params, query: new URLSearchParams(query.join("?")) };
}

/**
 * The section of the manual for the tab that the address names.
 * @param {Route} route
 * @param {string[]} params
 */
export function helpSection({ help, tabHelp = {}, tabAt = 0 }, params) {
  return Object.hasOwn(tabHelp, params[tabAt]) ? tabHelp[params[tabAt]] : help;
}
