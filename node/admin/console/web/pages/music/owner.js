// The choice of the mount that new tracks or a new playlist belong to.

import { api } from "../../lib/api.js";
import { field, select } from "../../lib/form.js";
import { canManage } from "../parts/mount-playlists.js";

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
