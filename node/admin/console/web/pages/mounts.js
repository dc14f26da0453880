// The list of mounts at #/mounts, and one mount at #/mounts/NAME/TAB.

import { messageView } from "../lib/advice.js";
import { ApiError, api } from "../lib/api.js";
import { h, patch, setText } from "../lib/dom.js";
import { mountHref } from "../lib/page.js";
import { canEdit } from "../lib/session.js";
import { card, emptyState, linkButton, notice, pageHeader, tabs } from "../lib/ui.js";
import { djsTab } from "./mounts/djs.js";
import { encoderTab } from "./mounts/encoder.js";
import { fallbackTab } from "./mounts/fallback.js";
import { listenersTab } from "./mounts/listeners.js";
import { loadView, needsEncoder, streamName } from "./mounts/mount.js";
import { nowTab } from "./mounts/now.js";
import { playlistsTab } from "./mounts/playlists.js";
import { programmeTab } from "./mounts/programme.js";
import { settingsTab } from "./mounts/settings.js";
import { shareTab } from "./mounts/share.js";
import { MOUNTS_REFRESH_MS, mountTable, newMountButton, stateBadge } from "./parts/mount-table.js";

/** @typedef {import("../lib/page.js").Page} Page */
/** @typedef {import("./mounts/mount.js").Mount} Mount */
/** @typedef {import("./mounts/mount.js").MountView} MountView */

/** @type {{name: string, label: string, render: (view: MountView) => Promise<(Node | null)[]>, isShown?: (mount: Mount) => boolean}[]} */
const TABS = [
  { name: "", label: "Now playing", render: nowTab },
  { name: "listeners", label: "Listeners", render: listenersTab, isShown: mount => canEdit(mount.name) },
  { name: "encoder", label: "Encoder", render: encoderTab, isShown: needsEncoder },
  { name: "djs", label: "DJs", render: djsTab },
  { name: "playlists", label: "Playlists", render: playlistsTab, isShown: mount => !mount.settings.transcode },
  { name: "programme", label: "Programme", render: programmeTab, isShown: mount => !mount.settings.transcode },
  { name: "fallback", label: "Fallback", render: fallbackTab },
  { name: "share", label: "Share", render: shareTab },
  { name: "settings", label: "Settings", render: settingsTab },
];

/** @param {Page} page */
async function renderList(page) {
  const mounts = mountTable(50);
  const refresh = async () => mounts.update(await api.all("mounts", { signal: page.signal }));
  await refresh();
  page.every(MOUNTS_REFRESH_MS, refresh);
  page.root.append(
    pageHeader("Mounts", {
      description: "Each mount is one address that listeners tune in to.",
      actions: newMountButton(),
    }),
    card(null, mounts.element),
  );
}

/**
 * @param {Page} page
 * @param {string} name
 */
async function renderMount(page, name) {
  const view = await loadView(page, name).catch(error => {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
  });
  if (!view) {
    const action = linkButton("Show all mounts", "#/mounts");
    return page.root.append(
      pageHeader(name),
      card(
        null,
        emptyState({ icon: "radio", title: "This mount does not exist", text: "It may have been deleted.", action }),
      ),
    );
  }
  const shown = TABS.filter(tab => tab.isShown?.(view.mount) ?? true);
  const current = shown.find(tab => tab.name === page.params[1]) ?? shown[0];
  const description = h("span", { class: "row" });
  const header = pageHeader(name, { description });
  view.watch(mount => {
    setText(/** @type {HTMLElement} */ (header.querySelector("h1")), streamName(mount));
    patch(
      description,
      stateBadge(mount.playing.kind, mount.playing.impaired),
      streamName(mount) !== name && h("span", { class: "mounts-name" }, name),
    );
  });
  const warnings = h("div", { class: "notices" });
  view.watch(mount => {
    warnings.hidden = !mount.warnings?.length;
    patch(
      warnings,
      mount.warning_messages.map(warning => notice("warn", messageView(warning))),
    );
  });
  page.root.append(
    header,
    warnings,
    tabs(
      "Mount",
      shown.map(tab => ({ label: tab.label, href: mountHref(name, tab.name), current: tab === current })),
    ),
    ...(await current.render(view)).filter(part => part !== null),
  );
}

/** @param {Page} page */
export default function render(page) {
  return page.params.length > 0 ? renderMount(page, `/${page.params[0]}`) : renderList(page);
}
