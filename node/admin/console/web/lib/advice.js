// Shows a node's message, with its advice as a link to the page that does the job.

import { ApiError, errorText } from "./api.js";
import { h } from "./dom.js";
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

/** The type check fails if an action has no link. @type {Record<Api.Advice["action"], Link | ((advice: Api.Advice) => Link)>} */
const LINKS = {
  show_status: ["Overview", "#/overview"],
  run_doctor: ["Checks", "#/servers/checks"],
  list_nodes: ["Servers", "#/servers"],
  add_node: ["Servers", "#/servers"],
  remove_node: ["Servers", "#/servers"],
  list_mounts: ["Mounts", "#/mounts"],
  show_mount: mountTab("Page", ""),
  edit_mount: mountSetting,
  create_transcoding_mount: ["New mount", "#/new-mount"],
  edit_transcoding_mount: mountTab("Settings", "settings"),
  list_djs: mountTab("DJs", "djs"),
  list_listener_accounts: mountTab("Listeners", "listeners"),
  add_listener_account: mountTab("Listeners", "listeners"),
  list_shows: pageWithMount("Schedule", "schedule"),
  edit_show: pageWithMount("Schedule", "schedule"),
  list_episodes: pageWithMount("Episodes", "episodes"),
  list_show_uploads: pageWithMount("Episodes", "episodes"),
  list_tracks: ["Music", "#/music"],
  add_tracks: ["Music", "#/music"],
  list_missing_audio: ["Missing audio", "#/music/missing"],
  list_unfinished_uploads: ["Unfinished uploads", "#/music/unfinished"],
  list_playlists: ["Playlists", "#/music/playlists"],
  create_playlist: ["Playlists", "#/music/playlists"],
  edit_playlist: ["Playlists", "#/music/playlists"],
  show_programme: mountTab("Programme", "programme"),
  show_history: pageWithMount("Play log", "statistics/plays"),
  list_downloads: ["Downloads", "#/music/downloads"],
  edit_download: ["Downloads", "#/music/downloads"],
  show_queue: mountTab("Queue", "playlists"),
  list_files: ["Files", "#/files"],
  upload_file: ["Files", "#/files"],
  list_recordings: pageWithMount("Recordings", "recordings"),
  empty_bin: ["Bin", "#/bin"],
  list_backups: ["Backups", "#/servers/backups"],
  reset_backup: ["Backups", "#/servers/backups"],
  set_cluster_setting: clusterSetting,
  show_certificate: ["Domain", "#/domain"],
  list_alerts: ["Alerts", "#/settings/alerts"],
  list_hooks: ["Webhooks", "#/settings/hooks"],
  list_users: ["People", "#/people"],
  enable_auth: ["People", "#/people"],
  disable_auth: ["People", "#/people"],
  list_api_tokens: ["API tokens", "#/people/tokens"],
  revoke_api_token: ["API tokens", "#/people/tokens"],
};

/** @param {Api.Advice} advice */
function adviceView(advice) {
  if (isDj()) return null;
  // Somebody who cannot log in needs the command. A later release may also suggest an action that is not listed.
  const found = isLoggedIn() && Object.hasOwn(LINKS, advice.action) ? LINKS[advice.action] : null;
  if (!found) return h("code", {}, advice.command);
  const [label, href] = typeof found === "function" ? found(advice) : found;
  return h("a", { href }, `Open ${label}`);
}

/** @param {Api.Message} message */
export function messageView({ reason, advice }) {
  return advice ? h("span", {}, errorText(reason), " ", adviceView(advice)) : reason;
}

/**
 * Describes any caught value.
 * @param {unknown} error
 */
export function errorView(error) {
  const advice = error instanceof ApiError && error.advice;
  return advice ? messageView({ reason: error.message, advice }) : errorText(error);
}
