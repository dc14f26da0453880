// The choice of the mount that new tracks or a new playlist belong to.

import { field, select } from "../../lib/form.js";
import { canManage } from "../parts/mount-playlists.js";

/**
 * The owners that the user may give music to, as choices of a list.
 * @param {string[]} mounts The mounts that the user may change.
 */
export const ownerChoices = mounts => [...(canManage({ mount: "" }) ? [["", "All mounts (shared)"]] : []), ...mounts];

/**
 * Returns null if the user may add no music.
 * @param {string[]} mounts The mounts that the user may change.
 * @param {string | null} selected
 */
export function ownerChoice(mounts, selected) {
  const choices = ownerChoices(mounts);
  if (choices.length === 0) return null;
  const control = select("mount", choices, selected);
  return { control, element: field("Belongs to", control) };
}
