// Reads and writes several cluster settings at once, for the pages that guide through a task.

import { api, apiPath } from "../../lib/api.js";
import { withLabel } from "../../lib/words.js";
import { settingLabel } from "./sections.js";

/**
 * The effective value of each setting, by name. A secret that is set has a placeholder.
 * @param {AbortSignal} signal
 * @returns {Promise<Record<string, string>>}
 */
export async function loadSettings(signal) {
  return Object.fromEntries((await api.all("settings", { signal })).map(({ name, value }) => [name, value]));
}

/** @type {(name: string, value: string) => Promise<unknown>} */
const put = (name, value) =>
  api.put(apiPath("settings", name), { value }).catch(error => {
    throw withLabel(error, [name], settingLabel(name));
  });

/**
 * Stores the values that differ from `current`, in order, and updates `current`. If one is rejected, the others get their
 * earlier values back. Put the setting that turns a feature on last.
 * @param {Record<string, string>} wanted
 * @param {Record<string, string>} current
 */
export async function saveSettings(wanted, current) {
  const names = Object.keys(wanted).filter(name => wanted[name] !== current[name]);
  const earlier = await Promise.all(names.map(name => api.get(apiPath("settings", name))));
  // A stored secret cannot be read, and so cannot be put back. It is replaced after all else has been accepted.
  const isFinal = (/** @type {Api.ClusterSetting} */ { secret, is_default }) => secret && !is_default;
  const saved = [];
  try {
    for (const setting of earlier.toSorted((a, b) => Number(isFinal(a)) - Number(isFinal(b)))) {
      await put(setting.name, wanted[setting.name]);
      // If putting it back fails too, the next attempt must not skip it.
      delete current[setting.name];
      if (!isFinal(setting)) saved.unshift(setting);
    }
  } catch (error) {
    for (const { name, value, is_default } of saved) {
      await put(name, is_default ? "" : value);
      current[name] = value;
    }
    throw error;
  }
  Object.assign(current, wanted);
}
