// Builds a form field from the API's description of a setting.

import { h } from "../../lib/dom.js";
import { InvalidFields, checkbox, checkboxList, field, input, select, textarea } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { isOwner } from "../../lib/session.js";
import { colorField } from "./color-field.js";
import { coverField } from "./cover-field.js";
import { isPicture } from "./upload.js";
import { numberProblem, parseValue, valueText } from "./setting-values.js";

/**
 * @typedef {Pick<Api.MountSetting, "name" | "field" | "label" | "kind" | "help"> & Partial<Api.MountSetting>} Setting
 */
/**
 * @typedef {object} Editor
 * @property {HTMLElement} element
 * @property {() => any} read Returns null for "not set". Throws `InvalidFields`.
 * @property {(value: any) => void} write
 */
/** @typedef {{files: Api.FileInfo[], mounts: Api.MountRow[]}} Lists The stored files and the other mounts. */

/** Replaces the API's help where that is written for radioctl. @type {Record<string, string>} */
const HELP = {
  cover: "Picture for the public page and for tracks without a cover",
  intro: "Audio that each new listener hears first, for at most 60 s. Upload it on the Files page",
  hidden: "Listeners who know its URL can still listen",
  private: "Listeners need a signed link that expires. The Share tab creates such links",
  "require-account": "Require a listener account to listen. The Listeners tab manages the accounts",
};

/**
 * @param {Setting} setting
 * @param {Lists} lists
 */
function controlFor({ name, kind, choices = [] }, { files, mounts }) {
  if (name === "intro")
    return select(name, [
      ["", "None"],
      ...files.filter(file => !isPicture(file.name)).map(file => [`file:${file.name}`, file.name]),
    ]);
  if (name === "source") return select(name, [["", "None"], ...mounts.map(mountChoice)]);
  if (kind === "optional_bool")
    return select(name, [
      ["", "Default"],
      ["true", "Yes"],
      ["false", "No"],
    ]);
  if (kind === "choice")
    return select(name, [["", "Not set"], ...choices.map(choice => [choice, choice.replaceAll("_", " ")])]);
  if (kind === "paragraph") return textarea(name, { rows: 4, autocapitalize: "sentences" });
  if (kind === "time") return input(name, { type: "datetime-local" });
  if (kind === "list" || kind === "items") return textarea(name, { rows: 2, spellcheck: "false" });
  return input(name, { inputmode: kind === "number" && "numeric" });
}

/** @param {Setting} setting */
function hintFor(setting) {
  const { name, help, kind, limits } = setting;
  const format = {
    list: name !== "variants" && "One per line",
    items: "One per line",
    duration_ms: name === "crossfade" ? "Such as 3s" : "Such as 30s or 2m",
    duration_s: "Such as 1h or 7d",
  }[kind];
  const defaultShowsFormat = /^\d/.test(setting.default ?? "");
  const sentences = [
    HELP[name] ?? help,
    !defaultShowsFormat && format,
    setting.default && `Default: ${{ true: "on", false: "off" }[setting.default] ?? setting.default}`,
    isOwnerOnly(setting) && "Only an owner may set it",
  ];
  return `${sentences.filter(Boolean).join(". ").replaceAll("`", "")}.${kind === "number" && limits ? ` Allowed: ${limits}.` : ""}`;
}

/** @param {Setting} setting */
const isOwnerOnly = ({ limits }) => !isOwner() && Boolean(limits?.includes("only an owner"));

/** @param {Editor} editor */
export const controlOf = ({ element }) => element.querySelector("input, select, textarea");

/**
 * Reads every editor. An invalid one has the value undefined, and adds its mistakes.
 * @param {Editor[]} editors
 */
export function readAll(editors) {
  /** @type {import("../../lib/form.js").Mistake[]} */
  const mistakes = [];
  const values = editors.map(editor => {
    try {
      return editor.read();
    } catch (error) {
      if (!(error instanceof InvalidFields)) throw error;
      mistakes.push(...error.mistakes);
      return undefined;
    }
  });
  return { values, mistakes };
}

/**
 * @param {Setting[]} members
 * @param {Lists} lists
 * @returns {Editor}
 */
function groupEditor(members, lists) {
  const editors = members.map(member => editorFor(member, lists));
  return {
    element: h(
      "div",
      { class: "fields" },
      editors.map(editor => editor.element),
    ),
    write: value => editors.forEach((editor, index) => editor.write(value?.[members[index].field])),
    read() {
      const { values, mistakes } = readAll(editors);
      // Switches alone, such as "on demand" without a relay, mean nothing.
      if (values.every(value => value === null || typeof value === "boolean")) return null;
      members.forEach((member, index) => {
        if (member.required && values[index] === null)
          mistakes.push({ control: controlOf(editors[index]), message: `${member.label} is required.` });
      });
      if (mistakes.length > 0) throw new InvalidFields(...mistakes);
      return Object.fromEntries(
        members.map((member, index) => [member.field, values[index]]).filter(([, value]) => value !== null),
      );
    },
  };
}

/**
 * @param {Setting} setting
 * @param {Lists} lists
 * @returns {Editor}
 */
export function editorFor(setting, lists) {
  if (setting.kind === "group") return groupEditor(setting.members ?? [], lists);
  const [{ label }, hint] = [setting, hintFor(setting)];
  if (setting.name === "cover") return coverField(lists.files, hint);
  if (setting.name === "station-logo") return coverField(lists.files, hint, { isLogo: true });
  if (setting.name === "station-color") return colorField(hint);
  if (setting.name === "variants") {
    const list = checkboxList(label, lists.mounts.map(mountChoice), { hint, none: "There is no other mount." });
    return { ...list, read: () => (list.read().length > 0 ? list.read() : null) };
  }
  if (setting.kind === "choices") {
    const list = checkboxList(
      label,
      (setting.choices ?? []).map(choice => [choice, choice]),
      { hint },
    );
    return { ...list, read: () => (list.read().length > 0 ? list.read() : null) };
  }
  if (setting.kind === "switch" || setting.default === "true") {
    const element = checkbox(setting.name, label, { hint });
    const box = /** @type {HTMLInputElement} */ (element.querySelector("input"));
    box.disabled = isOwnerOnly(setting);
    return {
      element,
      read: () => box.checked,
      write: value => {
        box.checked = value ?? setting.default === "true";
      },
    };
  }
  const control = controlFor(setting, lists);
  control.disabled = isOwnerOnly(setting);
  return {
    element: field(label, control, { hint }),
    read() {
      const value = control.value.trim() ? parseValue(setting, control.value.trim()) : null;
      const problem = numberProblem(setting, value);
      if (problem) throw new InvalidFields({ control, message: `${label} ${problem}` });
      return Array.isArray(value) && value.length === 0 ? null : value;
    },
    write(value) {
      const text = valueText(setting, value);
      // Somebody else may have chosen a file or a mount that is newer than the list.
      if (control instanceof HTMLSelectElement && ![...control.options].some(option => option.value === text))
        control.add(new Option(text, text));
      control.value = text;
    },
  };
}
