// The steps from an empty cluster to a complete station. Each step is done when the cluster shows its result.

import { api } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { icon } from "../../lib/icons.js";
import { mountHref } from "../../lib/page.js";
import { session } from "../../lib/session.js";
import { clusterStatus } from "../../lib/status.js";
import { button, card, linkButton } from "../../lib/ui.js";
import { withStorage } from "../../shell/theme.js";
import { nameStation } from "./station-dialog.js";

/** @typedef {{title: string, text: string, isDone: boolean, label: string, action: string | (() => Promise<unknown>)}} Step `action` is an address, or opens a dialog. */

const REFRESH_MS = 10_000;
const hiddenKey = () => `checklist-hidden-${clusterStatus()?.cluster_id}`;

/** @param {AbortSignal} signal */
async function loadFacts(signal) {
  const [users, settings, tracks, domain, alerts] = await Promise.all([
    session().kind === "link" ? api.all("users", { signal }) : null,
    api.all("settings", { signal }),
    api.get("tracks", { signal, query: { limit: 1 } }),
    api.get("domain", { signal }),
    api.all("alerts", { signal }),
  ]);
  return {
    hasAccount: users?.some(user => user.password && user.roles.includes("owner")) ?? true,
    hasName: ["station-name", "timezone"].every(name => settings.some(it => it.name === name && !it.is_default)),
    hasMusic: tracks.items.length > 0,
    hasHttps: domain.https_url !== null,
    hasAlert: alerts.some(alert => alert.channel !== "heartbeat"),
  };
}

/**
 * @param {Awaited<ReturnType<typeof loadFacts>>} facts
 * @param {Api.ClusterStatus} status
 * @param {Api.MountRow[]} mounts
 * @returns {Step[]}
 */
function steps({ hasAccount, hasName, hasMusic, hasHttps, hasAlert }, status, mounts) {
  const [first] = mounts;
  const music =
    hasMusic && first
      ? { label: "Choose a playlist", action: "#/music/playlists" }
      : { label: "Add music", action: "#/music" };
  const isLiveOnly = first?.name.endsWith(".ts");
  return [
    {
      title: "Create your account",
      text: "Your login link worked only once.",
      isDone: hasAccount,
      label: "Create account",
      action: async () => (await import("../people/invitations.js")).createOwnAccount(),
    },
    {
      title: "Name your station",
      text: "Listeners see its name, and shows follow its time zone.",
      isDone: hasName,
      label: "Set name and time zone",
      action: nameStation,
    },
    {
      title: "Create a mount",
      text: "A mount is the address at which people listen.",
      isDone: Boolean(first),
      label: "Create a mount",
      action: "#/new-mount",
    },
    {
      title: "Put music on air",
      text: "Upload tracks, and put a playlist on the mount. A live encoder counts too.",
      isDone: status.mounts_playing > 0,
      ...(isLiveOnly ? { label: "Connect an encoder", action: mountHref(first.name, "encoder") } : music),
    },
    {
      title: "Choose a domain",
      text: "One address keeps working when a server fails.",
      isDone: Boolean(status.domain),
      label: "Set up the domain",
      action: "#/domain",
    },
    {
      title: "Turn on HTTPS",
      text: "Create the DNS records, and get a free certificate.",
      isDone: hasHttps,
      label: "Set up HTTPS",
      action: "#/domain",
    },
    {
      title: "Add an alert",
      text: "Get a message when the station goes silent.",
      isDone: hasAlert,
      label: "Set up alerts",
      action: "#/settings/alerts",
    },
    {
      title: "Make a backup",
      text: "Choose a place, and it repeats every night.",
      isDone: status.last_backup !== null,
      label: "Set up backups",
      action: "#/servers/backups",
    },
  ];
}

/**
 * @param {Step} step
 * @param {number} index
 * @param {boolean} isNext
 * @param {() => Promise<void>} refresh
 */
function item({ title, text, isDone, label, action }, index, isNext, refresh) {
  const options = { small: true, kind: isNext ? /** @type {const} */ ("primary") : undefined };
  return h(
    "li",
    {},
    h(
      "span",
      { class: `checklist-mark tone-${isDone ? "ok" : "neutral"}` },
      isDone ? [icon("check"), h("span", { class: "visually-hidden" }, "Done:")] : index + 1,
    ),
    h("div", {}, h(isDone ? "span" : "strong", {}, title), !isDone && h("p", { class: "muted small" }, text)),
    !isDone &&
      (typeof action === "string"
        ? linkButton(label, action, options)
        : button(label, () => action().then(refresh), options)),
  );
}

/**
 * The checklist for owners. It is gone once all steps were done, or after the owner has hidden it in this browser.
 * @param {import("../../lib/page.js").Page} page
 */
export async function checklist({ signal, every }) {
  if (withStorage(storage => storage.getItem(hiddenKey()))) return null;
  // A failure must not take the page with it. The next refresh reports it.
  let facts = await loadFacts(signal).catch(() => undefined);
  let isClosed = false;
  const [list, progress] = [h("ol", { class: "checklist" }), h("span")];
  const hide = () => {
    withStorage(storage => storage.setItem(hiddenKey(), "true"));
    isClosed = element.hidden = true;
  };
  const element = card(
    {
      title: "Set up your station",
      description: progress,
      actions: button("Hide", hide, { kind: "quiet", small: true, ariaLabel: "Hide the checklist" }),
    },
    list,
  );
  const refresh = async () => {
    if (!isClosed) facts = await loadFacts(signal);
  };
  every(REFRESH_MS, refresh);
  /**
   * @param {Api.ClusterStatus} status
   * @param {Api.MountRow[]} mounts
   */
  const update = (status, mounts) => {
    element.hidden = isClosed || !facts;
    if (isClosed || !facts) return;
    const all = steps(facts, status, mounts);
    const next = all.findIndex(step => !step.isDone);
    if (next < 0) return hide();
    patch(progress, `${all.filter(step => step.isDone).length} of ${all.length} steps are done.`);
    patch(
      list,
      all.map((step, index) => item(step, index, index === next, refresh)),
    );
  };
  return { element, update };
}
