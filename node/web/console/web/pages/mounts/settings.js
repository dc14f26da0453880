// The tab "Settings": a form with every setting that the API describes, and deleting the mount.

import { ApiError, api, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, form, input } from "../../lib/form.js";
import { navigate } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, card, notice } from "../../lib/ui.js";
import { InvalidField, editorFor, labelOf, valueText } from "./setting-fields.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("./mount.js").MountView} MountView */
/** @typedef {import("./setting-fields.js").Setting} Setting */

/** The user name is no setting in the API, but the form treats it as one. @type {Setting} */
const USERNAME = { name: "username", field: "username", kind: "text", help: "User name of the mount's own encoder" };
/** A setting that no section names appears under "Advanced". */
const SECTIONS = Object.entries({
  "Presentation": ["title", "description", "genre", "url", "cover", "intro", "hidden", "public"],
  "Source": ["username", "source-timeout", "charset", "convert-sources", "shoutcast", "shoutcast-port"],
  "Playlists": ["playlist", "playout-bitrate", "public-queue"],
  "Fallback": ["fallback", "fallback-after", "silence-after", "hold"],
  "Recording and HLS": ["record", "rewind", "variants", "hls-aac"],
  "Access": ["max-listeners", "max-listen-time", "allow-countries", "deny-countries", "private", "require-account"],
  "Authentication by URL": ["auth-url", "auth-remove-url", "auth-header", "auth-timelimit-header", "auth-forward-headers", "auth-header-prefix"],
  "Relay": ["relay"],
  "Transcoding": ["transcode"],
});

/**
 * @param {Mount} mount
 * @param {Setting} setting
 */
const storedValue = (mount, setting) => (setting === USERNAME ? mount.username : mount.settings[/** @type {keyof Api.MountSettings} */ (setting.field)]);
/** @type {(first: unknown, second: unknown) => boolean} */
const isSame = (first, second) => JSON.stringify(first) === JSON.stringify(second);

/**
 * @param {Setting} setting
 * @param {any} value
 */
function describe(setting, value) {
  if (setting.kind === "group") return `the ${setting.name} settings changed`;
  const text = setting.kind === "switch" ? (value ? "on" : "off") : valueText(setting, value).replaceAll("\n", ", ");
  return `${labelOf(setting)} is now ${text ? `“${text}”` : "not set"}`;
}

/** The settings' fields, and the version of the mount that they were loaded from. */
class Draft {
  #view;
  #base;
  #etag;

  /**
   * @param {MountView} view
   * @param {Setting[]} settings
   */
  constructor(view, settings) {
    this.#view = view;
    this.#base = view.mount;
    this.#etag = view.etag;
    this.fields = settings.map(setting => ({ setting, editor: editorFor(setting), loaded: /** @type {unknown} */ (null) }));
    this.#rebase([]);
  }

  /**
   * Takes the view's mount as the base, and shows its values in all fields but the given ones.
   * @param {Setting[]} kept
   */
  #rebase(kept) {
    this.#base = this.#view.mount;
    this.#etag = this.#view.etag;
    for (const entry of this.fields) {
      const editor = kept.includes(entry.setting) ? editorFor(entry.setting) : entry.editor;
      editor.write(storedValue(this.#base, entry.setting));
      entry.loaded = editor.read();
    }
  }

  discard() {
    this.#rebase([]);
  }

  #edits() {
    return this.fields.map(entry => ({ ...entry, value: entry.editor.read() })).filter(({ value, loaded }) => !isSame(value, loaded));
  }

  #request() {
    /** @type {{username?: string, settings: Record<string, unknown>, clear: string[]}} */
    const body = { settings: {}, clear: [] };
    for (const { setting, editor, value } of this.#edits()) {
      if (value === null && !setting.clearable) {
        throw new InvalidField(`${labelOf(setting)} cannot be removed from a mount. Enter a value.`, editor.element.querySelector("[name]"));
      }
      if (setting === USERNAME) body.username = value;
      else if (value === null) body.clear.push(setting.name);
      else body.settings[setting.field] = value;
    }
    return body;
  }

  /** Loads the newer mount, keeps the user's edits, and throws if the user must review the other changes first. */
  async #merge() {
    await this.#view.refresh();
    const { mount } = this.#view;
    const theirs = this.fields.map(entry => entry.setting).filter(setting => !isSame(storedValue(mount, setting), storedValue(this.#base, setting)));
    const mine = this.#edits().map(edit => edit.setting);
    this.#rebase(mine);
    if (theirs.length === 0) return;
    const changes = theirs.map(setting => describe(setting, storedValue(mount, setting))).join("; ");
    const replaced = theirs.filter(setting => mine.includes(setting)).map(labelOf).join(", ");
    throw new Error(`Somebody else changed this mount while you were editing: ${changes}. Your edits are still in the form, but not saved yet. `
      + (replaced ? `Saving again replaces their value of ${replaced} with yours.` : "Save again to add them."));
  }

  /**
   * Ties an error that starts with a setting's name to that setting's field.
   * @param {unknown} error
   */
  #atField(error) {
    const message = error instanceof ApiError ? error.message : "";
    const entry = this.fields.find(({ setting }) => message.startsWith(`${setting.name} must be `));
    if (!entry) return error;
    return new InvalidField(labelOf(entry.setting) + message.slice(entry.setting.name.length), entry.editor.element.querySelector("[name]"));
  }

  async save() {
    const send = () => api.patch(mountPath(this.#base.name), this.#request(), { etag: this.#etag });
    if (this.#edits().length === 0) return toast("Nothing has changed.", "info");
    try {
      await send();
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 412)) throw this.#atField(error);
      await this.#merge();
      await send();
    }
    await this.#view.refresh();
    this.#rebase([]);
    toast("Saved the settings.");
  }
}

/** @param {Draft} draft */
function sections({ fields }) {
  const named = SECTIONS.flatMap(([, names]) => names);
  const others = fields.map(entry => entry.setting.name).filter(name => !named.includes(name));
  return [...SECTIONS, /** @type {const} */ (["Advanced", others])].map(([title, names]) => {
    const entries = names.flatMap(name => fields.filter(entry => entry.setting.name === name));
    const [first] = entries;
    if (first?.setting.kind === "group" && entries.length === 1) return card({ title, description: `${first.setting.help}.` }, first.editor.element);
    return first && card(title, h("div", { class: "fields" }, entries.map(entry => entry.editor.element)));
  });
}

/**
 * @param {Mount} mount
 * @param {HTMLFormElement} settingsForm
 */
async function deleteMount({ name }, settingsForm) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ path }) => {
    if (path.trim() !== name) throw new Error(`Type ${name} to confirm.`);
    await api.delete(mountPath(name));
  };
  const isDeleted = await formDialog({ title: `Delete ${name}?`, submit: "Delete mount", danger: true, onSubmit },
    h("p", {}, "Its source and listeners are disconnected, and its settings and DJs are deleted. This cannot be undone."),
    field("Type the mount's path to confirm", input("path", { required: true, spellcheck: "false" })));
  if (!isDeleted) return;
  settingsForm.reset();
  toast(`Deleted ${name}.`);
  navigate("#/mounts");
}

/** @param {MountView} view */
export async function settingsTab(view) {
  const draft = new Draft(view, [USERNAME, ...await api.all("mount-settings", { signal: view.page.signal })]);
  if (!canEdit(view.mount.name)) {
    return [notice("info", "Your role can read these settings, but not change them."), h("fieldset", { class: "stack", disabled: true }, sections(draft))];
  }
  const onSubmit = () => draft.save().catch(error => {
    if (error instanceof InvalidField) error.control?.focus();
    throw error;
  });
  const discard = button("Discard", () => {
    element.reset();
    draft.discard();
  });
  /** @type {HTMLFormElement} */
  const element = form({ submit: "Save settings", onSubmit, actions: discard }, sections(draft));
  element.classList.add("mounts-settings");
  const actions = button("Delete mount", () => deleteMount(view.mount, element), { kind: "danger", icon: "trash" });
  return [element, card({ title: "Delete this mount", description: "Its stream ends at once, for every listener.", actions })];
}
