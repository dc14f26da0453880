// Shows a node's message, with its advice as links to the page that does the job and to the manual.

import { ApiError, errorText } from "./api.js";
import { h } from "./dom.js";
import { manualLink } from "./manual.js";
import { plainWords, withoutCommands } from "./messages.js";
import { mountHref } from "./page.js";
import { isDj, isLoggedIn } from "./session.js";

/** @typedef {[label: string, href: string]} Link */

/** @type {(label: string, tab: string) => (advice: Api.Advice) => Link} */
const mountTab =
  (label, tab) =>
  ({ mount }) =>
    mount ? [`${label} of ${mount}`, mountHref(mount, tab)] : ["Mounts", "#/mounts"];

/** @type {(label: string, page: string) => (advice: Api.Advice) => Link} */
const pageWithMount =
  (label, page) =>
  ({ mount }) => [label, mount ? `#/${page}?${new URLSearchParams({ mount })}` : `#/${page}`];

/** @param {Api.Advice} advice */
function mountSetting(advice) {
  if (advice.setting === "fallback") return mountTab("Fallback", "fallback")(advice);
  if (advice.setting === "playlist") return mountTab("Playlists", "playlists")(advice);
  return mountTab("Settings", "settings")(advice);
}

/** @type {(advice: Api.Advice) => Link} */
function clusterSetting({ setting }) {
  if (setting === "domain" || setting === "acme-email") return ["Domain", "#/domain"];
  return setting?.startsWith("backup") ? ["Backups", "#/servers/backups"] : ["Settings", "#/settings"];
}

/**
 * The type check fails if an action has no links.
 * @type {Record<Api.Advice["action"], {page: Link | ((advice: Api.Advice) => Link), help: string}>}
 */
const LINKS = {
  show_status: { page: ["On air", "#/on-air"], help: "operating/monitoring.md#status" },
  run_doctor: { page: ["Checks", "#/servers/checks"], help: "operating/troubleshooting.md#run-the-diagnostics" },
  list_nodes: { page: ["Servers", "#/servers"], help: "operating/nodes.md" },
  add_node: { page: ["Servers", "#/servers"], help: "operating/nodes.md#add-a-node" },
  remove_node: { page: ["Servers", "#/servers"], help: "operating/nodes.md#remove-a-node" },
  list_mounts: { page: ["Mounts", "#/mounts"], help: "operating/console.md#mounts" },
  show_mount: { page: mountTab("Page", ""), help: "operating/console.md#mounts" },
  edit_mount: { page: mountSetting, help: "reference/settings.md" },
  create_transcoding_mount: {
    page: ["New mount", "#/new-mount"],
    help: "streaming/transcoding.md#create-a-transcoding-mount",
  },
  edit_transcoding_mount: {
    page: mountTab("Settings", "settings"),
    help: "streaming/transcoding.md#change-or-delete-the-source",
  },
  list_djs: { page: mountTab("DJs", "djs"), help: "streaming/djs.md" },
  list_listener_accounts: { page: mountTab("Listeners", "listeners"), help: "streaming/access.md#accounts" },
  add_listener_account: { page: mountTab("Listeners", "listeners"), help: "streaming/access.md#accounts" },
  list_shows: { page: pageWithMount("Schedule", "schedule"), help: "streaming/shows.md" },
  edit_show: { page: pageWithMount("Schedule", "schedule"), help: "streaming/shows.md" },
  list_episodes: { page: pageWithMount("Episodes", "episodes"), help: "streaming/podcasts.md" },
  list_show_uploads: {
    page: pageWithMount("Episodes", "episodes"),
    help: "streaming/shows.md#upload-a-show-in-advance",
  },
  list_tracks: { page: ["Music", "#/music"], help: "streaming/library.md#find-and-edit-tracks" },
  add_tracks: { page: ["Music", "#/music"], help: "streaming/library.md#add-music" },
  list_missing_audio: { page: ["Missing audio", "#/music/missing"], help: "operating/undo.md#missing-audio" },
  list_unfinished_uploads: {
    page: ["Unfinished uploads", "#/music/unfinished"],
    help: "streaming/library.md#add-music",
  },
  list_playlists: { page: ["Playlists", "#/music/playlists"], help: "streaming/playlists.md#playlists" },
  create_playlist: { page: ["Playlists", "#/music/playlists"], help: "streaming/playlists.md#playlists" },
  edit_playlist: { page: ["Playlists", "#/music/playlists"], help: "streaming/playlists.md#playlists" },
  show_programme: { page: mountTab("Programme", "programme"), help: "streaming/programming.md#see-the-day-in-advance" },
  show_history: { page: pageWithMount("Play log", "statistics/plays"), help: "operating/statistics.md#the-play-log" },
  list_downloads: { page: ["Downloads", "#/music/downloads"], help: "streaming/downloads.md" },
  edit_download: { page: ["Downloads", "#/music/downloads"], help: "streaming/downloads.md" },
  show_queue: { page: mountTab("Queue", ""), help: "streaming/playlists.md#the-queue" },
  list_files: { page: ["Files", "#/files"], help: "streaming/fallbacks.md#play-a-file" },
  upload_file: { page: ["Files", "#/files"], help: "streaming/fallbacks.md#play-a-file" },
  list_recordings: { page: pageWithMount("Recordings", "recordings"), help: "streaming/recording.md" },
  empty_bin: { page: ["Bin", "#/bin"], help: "operating/undo.md#free-the-space" },
  list_backups: { page: ["Backups", "#/servers/backups"], help: "operating/backup.md#earlier-runs" },
  reset_backup: { page: ["Backups", "#/servers/backups"], help: "operating/backup.md" },
  set_cluster_setting: { page: clusterSetting, help: "operating/configuration.md#cluster-settings" },
  show_certificate: { page: ["Domain", "#/domain"], help: "operating/https.md" },
  list_alerts: { page: ["Alerts", "#/settings/alerts"], help: "operating/alerts.md" },
  list_hooks: { page: ["Webhooks", "#/settings/hooks"], help: "operating/monitoring.md#events-and-webhooks" },
  list_users: { page: ["People", "#/people"], help: "security.md#users-and-roles" },
  disable_auth: { page: ["People", "#/people"], help: "security.md#other-programs" },
  list_api_tokens: { page: ["API tokens", "#/people/tokens"], help: "security.md#api-tokens" },
  revoke_api_token: { page: ["API tokens", "#/people/tokens"], help: "security.md#api-tokens" },
};

/** @param {Api.Advice} advice */
function adviceView(advice) {
  if (isDj()) return null;
  const command = h("code", {}, advice.command);
  // A later release may suggest an action that is not listed.
  if (!Object.hasOwn(LINKS, advice.action)) return command;
  const { page, help } = LINKS[advice.action];
  const [label, href] = typeof page === "function" ? page(advice) : page;
  // A person who cannot log in needs the command.
  const action = isLoggedIn() ? h("a", { href }, `Open ${label}`) : command;
  return [action, " · ", manualLink(help, "Read the manual")];
}

/** @param {Api.Message} message */
export function messageView({ reason, advice }) {
  return advice ? h("span", {}, errorText(plainWords(reason)), " ", adviceView(advice)) : plainWords(reason);
}

/**
 * Describes any caught value.
 * @param {unknown} error
 */
export function errorView(error) {
  if (!(error instanceof ApiError)) return errorText(error);
  // A person who cannot log in needs the command.
  const reason = isLoggedIn() ? withoutCommands(error.message) : error.message;
  return error.advice ? messageView({ reason, advice: error.advice }) : errorText(plainWords(reason));
}
