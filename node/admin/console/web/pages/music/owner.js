// The choice of the mount that tracks or a playlist belong to.

import { api, apiPath } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { field, select } from "../../lib/form.js";
import { button, notice, showError } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { isClock, isInsert } from "../parts/playlist-summary.js";

/** @type {string | null} */
let defaultMount = null;

/**
 * The stored session may be older than the first operator, whose arrival changes the default.
 * @param {AbortSignal} signal
 */
export async function loadDefaultOwner(signal) {
  defaultMount = (await api.get("session", { signal })).default_mount;
}

/**
 * The owners that the user may give music to, as choices of a list.
 * @param {string[]} mounts The mounts that the user may change.
 */
export const ownerChoices = mounts => [...(canManage({ mount: "" }) ? [["", "All mounts (shared)"]] : []), ...mounts];

/**
 * Returns null if the user may add no music. Where mounts have their own staff, sharing must be chosen.
 * @param {string[]} mounts The mounts that the user may change.
 * @param {string | null} selected
 */
export function ownerChoice(mounts, selected) {
  const choices = ownerChoices(mounts);
  if (choices.length === 0) return null;
  const control = select("mount", choices, selected ?? defaultMount);
  const hint = defaultMount && canManage({ mount: "" }) && "The staff of every mount can hear and play what is shared.";
  return { control, element: field("Belongs to", control, { hint }) };
}

/**
 * The shared playlists that only this mount plays. A clock comes before its steps, because it must be given first.
 * @param {string} mount
 */
async function sharedPlaylistsOf(mount) {
  /** @param {Api.PlaylistInfo} playlist */
  const depth = playlist => (isClock(playlist) ? Number(isInsert(playlist)) : 2);
  return (await api.all("playlists"))
    .filter(playlist => !playlist.mount && playlist.mounts.length === 1 && playlist.mounts[0] === mount)
    .sort((a, b) => depth(a) - depth(b));
}

/**
 * Warns that the chosen mount's shared playlists cannot play its own tracks, and offers to give them to it.
 * @param {HTMLSelectElement} control The choice of the tracks' mount.
 */
export function sharedPlaylistsNotice(control) {
  const element = h("div", { hidden: true, class: "music-shared-playlists" });
  const refresh = async () => {
    const mount = control.value;
    const playlists = mount.startsWith("/") && canManage({ mount: "" }) ? await sharedPlaylistsOf(mount) : [];
    if (mount !== control.value) return;
    const give = async () => {
      for (const { name } of playlists) await api.patch(apiPath("playlists", name), { mount });
      control.focus();
      // The page behind a dialog may show this notice too.
      for (const shown of document.querySelectorAll(".music-shared-playlists")) shown.dispatchEvent(new Event("stale"));
    };
    const names = playlists.map(playlist => playlist.name).join(", ");
    const text = `These playlists of ${mount} are shared, so they cannot play tracks that belong to it: ${names}.`;
    const action = button("Give them to the mount", give, { small: true });
    element.hidden = playlists.length === 0;
    fill(element, !element.hidden && notice("warn", h("p", {}, text), action));
  };
  const update = () => refresh().catch(showError);
  control.addEventListener("change", update);
  element.addEventListener("stale", update);
  update();
  return element;
}
