// Reads and writes several cluster settings at once, for the pages that guide through a task.

import { api, apiPath } from "../../lib/api.js";

/**
 * The effective value of each setting, by name. A secret that is set has a placeholder.
 * @param {AbortSignal} signal
 * @returns {Promise<Record<string, string>>}
 */
export async function loadSettings(signal) {
  return Object.fromEntries((await api.all("settings", { signal })).map(({ name, value }) => [name, value]));
}

/**
 * Stores the values that differ from `current`, in order, and updates `current`. Put the setting that turns a feature on last.
 * @param {Record<string, string>} wanted
 * @param {Record<string, string>} current
 */
export async function saveSettings(wanted, current) {
  for (const [name, value] of Object.entries(wanted)) {
    if (value === current[name]) continue;
    await api.put(apiPath("settings", name), { value });
    current[name] = value;
  }
}
