// Shows and changes cluster settings.

import { ApiError, api, apiPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { isOwner } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, card, notice } from "../../lib/ui.js";
import { withLabel } from "../../lib/words.js";
import { privacyActions } from "./privacy.js";
import { groupsOf } from "./sections.js";
import { valueField } from "./value-field.js";

/** @typedef {() => Promise<void>} Refresh */

const REFRESH_MS = 10_000;
const PRECONDITION_FAILED = 412;

/** Consequences that are easy to overlook. */
const WARNINGS = new Map([
  [
    "insecure-logins",
    "While this is on, anyone who can watch the network can steal passwords and sessions. Turning it off locks out everyone who uses plain HTTP from another machine.",
  ],
  ["domain", "Listening addresses with the old domain will stop working."],
  ["hsts", "Browsers will refuse plain HTTP for this long, even if you turn this off again."],
  [
    "history-retention",
    "A shorter time deletes the older sessions after 24 hours. Until then, you can raise it again.",
  ],
  [
    "history-totals-retention",
    "A shorter time deletes the older totals after 24 hours. Until then, you can raise it again.",
  ],
]);

/**
 * @param {Api.ClusterSetting} setting
 * @param {string} value
 */
function describe(setting, value) {
  if (value === "") return "Not set";
  if (setting.secret) return "Set (hidden)";
  if (setting.name === "lb-policy" && value === setting.default) return "By free capacity";
  if (setting.kind === "boolean") return value === "true" ? "On" : "Off";
  return value;
}

/** @param {string} name */
function warningFor(name) {
  const text = WARNINGS.get(name);
  return text && notice("warn", text);
}

/**
 * @param {string} name
 * @param {string} label
 * @param {Refresh} refresh
 */
async function edit(name, label, refresh) {
  const path = apiPath("settings", name);
  /** @type {Api.ClusterSetting} */
  let setting = await api.get(path);
  let warning = "";
  /** @param {Record<string, string>} values */
  const onSubmit = ({ value }) =>
    api.put(path, { value }, { etag: setting.etag }).then(
      saved => {
        warning = saved.warning.replace(`raise ${name} `, "raise it ");
      },
      async error => {
        if (!(error instanceof ApiError)) throw error;
        if (error.status !== PRECONDITION_FAILED) throw withLabel(error, [name], label);
        setting = await api.get(path);
        throw new Error(
          `Someone else has just changed this setting to “${describe(setting, setting.value)}”. Save again to replace their value.`,
        );
      },
    );
  const fields = [h("p", { class: "muted" }, `${setting.help}.`), await valueField(setting, label), warningFor(name)];
  if (await formDialog({ title: label, submit: "Save", onSubmit }, fields))
    toast(`Saved “${label}”${warning && `: ${warning}`}.`);
  await refresh();
}

/**
 * @param {string} name
 * @param {string} label
 * @param {Refresh} refresh
 */
async function reset(name, label, refresh) {
  /** @type {Api.ClusterSetting} */
  const setting = await api.get(apiPath("settings", name));
  const outcome = setting.default
    ? `The value will be “${describe(setting, setting.default)}”.`
    : "The value will be removed.";
  const action = () => api.put(apiPath("settings", name), { value: "" }, { etag: setting.etag });
  const text = `${outcome} ${WARNINGS.get(name) ?? ""}`;
  if (await confirmDialog({ title: `Reset “${label}”?`, text, confirm: "Reset", action })) toast(`Reset “${label}”.`);
  await refresh();
}

/**
 * @param {Api.ClusterSetting} setting
 * @param {string} label
 * @param {Refresh} refresh
 */
function row(setting, label, refresh) {
  const { name, value, help, is_default: isDefault } = setting;
  return h(
    "li",
    {},
    h("div", {}, h("strong", {}, label), h("p", { class: "small muted" }, `${help}.`)),
    h(
      "div",
      { class: value ? "settings-value" : "settings-value muted" },
      describe(setting, value),
      isDefault && value && h("span", { class: "small muted" }, " (default)"),
    ),
    isOwner() &&
      h(
        "div",
        { class: "row" },
        button("Edit", () => edit(name, label, refresh), { small: true, icon: "edit", ariaLabel: `Edit ${label}` }),
        !isDefault &&
          button("Reset", () => reset(name, label, refresh), {
            small: true,
            kind: "quiet",
            ariaLabel: `Reset ${label}`,
          }),
      ),
  );
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {import("./sections.js").Section} section
 */
export async function settingsTab({ signal, every }, section) {
  const load = async () => {
    /** @type {Api.ClusterSetting[]} */
    const all = await api.all("settings", { signal });
    return new Map(all.map(setting => [setting.name, setting]));
  };
  const first = await load();
  const groups = groupsOf(section, [...first.keys()]).map(group => ({
    ...group,
    list: h("ul", { class: "settings-list" }),
  }));
  const refresh = async () => show(await load());
  /** @param {Map<string, Api.ClusterSetting>} settings */
  function show(settings) {
    for (const { labels, list } of groups) {
      patch(
        list,
        Object.entries(labels).map(([name, label]) => {
          const setting = settings.get(name);
          return setting && row(setting, label, refresh);
        }),
      );
    }
  }
  show(first);
  every(REFRESH_MS, refresh);
  return groups.map(({ title, list }) => card(title, list, title === "Privacy" && privacyActions()));
}
