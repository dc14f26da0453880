// The tab "Settings": a form with the settings that the API describes, and deleting the mount.

import { ApiError, api, errorText, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h, setText } from "../../lib/dom.js";
import { InvalidFields, field, form, input } from "../../lib/form.js";
import { navigate } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, card, fold, notice } from "../../lib/ui.js";
import { streamName } from "./mount.js";
import { controlOf, editorFor, readAll } from "../parts/setting-fields.js";
import { valueText } from "../parts/setting-values.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("./mount.js").MountView} MountView */
/** @typedef {import("../parts/setting-fields.js").Setting} Setting */
/** @typedef {{setting: Setting, editor: import("../parts/setting-fields.js").Editor, value: any}} Edit */

/** The user name is no setting in the API, but the form treats it as one. @type {Setting} */
const USERNAME = {
  name: "username",
  field: "username",
  label: "User name",
  kind: "text",
  help: "User name of the mount's own encoder",
};
/** These settings have tabs of their own. */
const ON_OTHER_TABS = ["playlist", "fallback"];
/** The settings that most stations need. */
const BASIC = "title description genre url cover station-logo station-color record hidden private".split(" ");
/** The folded sections. A setting that none of them names appears under "Advanced". */
const SECTIONS = Object.entries({
  "Intro and directory": ["intro", "public"],
  Source: ["username", "source-timeout", "charset", "convert-sources", "level-djs", "shoutcast", "shoutcast-port"],
  Playlists: ["playout-format", "playout-bitrate", "public-queue"],
  "Silence and outages": ["fallback-after", "silence-after", "hold"],
  Delay: ["latency", "burst"],
  HLS: ["rewind", "variants", "hls-aac"],
  "Listener limits": ["max-listeners", "max-listen-time", "allow-countries", "deny-countries", "require-account"],
  "Authentication by URL": [
    "auth-url",
    "auth-remove-url",
    "auth-header",
    "auth-timelimit-header",
    "auth-forward-headers",
    "auth-header-prefix",
  ],
  Relay: ["relay"],
  Transcoding: ["transcode"],
});

/**
 * @param {Mount} mount
 * @param {Setting} setting
 */
const storedValue = (mount, setting) =>
  setting === USERNAME ? mount.username : mount.settings[/** @type {keyof Api.MountSettings} */ (setting.field)];
/** @type {(first: unknown, second: unknown) => boolean} */
const isSame = (first, second) => JSON.stringify(first) === JSON.stringify(second);

/**
 * @param {Setting} setting
 * @param {any} value
 */
function describe(setting, value) {
  if (setting.kind === "group") return `the settings of “${setting.label}” changed`;
  const text = setting.kind === "switch" ? (value ? "on" : "off") : valueText(setting, value).replaceAll("\n", ", ");
  return `${setting.label} is now ${text ? `“${text}”` : "not set"}`;
}

/** @param {Edit[]} edits */
function requestFor(edits) {
  /** @type {{username?: string, settings: Record<string, unknown>, clear: string[]}} */
  const body = { settings: {}, clear: [] };
  for (const { setting, value } of edits) {
    if (setting === USERNAME) body.username = value;
    else if (value === null) body.clear.push(setting.name);
    else body.settings[setting.field] = value;
  }
  return body;
}

/**
 * @param {Edit} edit
 * @param {ApiError} error Its message may start with the setting's name.
 */
function mistakeAt({ setting, editor }, error) {
  const name = [setting.name, setting.field].find(it => [" ", ":"].some(next => error.message.startsWith(it + next)));
  const message = setting.label + (name ? error.message.slice(name.length) : `: ${error.message}`);
  return { control: controlOf(editor), message: errorText(message) };
}

/**
 * Finds every edit that the API rejects. The API names only the first, so dry runs add one edit at a time.
 * @param {string} mount
 * @param {Edit[]} edits
 */
async function rejections(mount, edits) {
  /** @type {Edit[]} */
  const accepted = [];
  for (;;) {
    const before = accepted.length;
    const mistakes = [];
    for (const edit of edits.filter(it => !accepted.includes(it))) {
      try {
        await api.patch(mountPath(mount), requestFor([...accepted, edit]), { query: { dry_run: true } });
        accepted.push(edit);
      } catch (error) {
        if (!(error instanceof ApiError && error.status === 400)) throw error;
        mistakes.push(mistakeAt(edit, error));
      }
    }
    // An edit may be valid only together with a later one.
    if (accepted.length === before) return mistakes;
  }
}

/** The settings' fields, and the version of the mount that they were loaded from. */
class Draft {
  #view;
  #base;
  #etag;
  #lists;

  /**
   * @param {MountView} view
   * @param {Setting[]} settings
   * @param {import("../parts/setting-fields.js").Lists} lists
   */
  constructor(view, settings, lists) {
    this.#lists = lists;
    this.#view = view;
    this.#base = view.mount;
    this.#etag = view.etag;
    this.fields = settings.map(setting => ({
      setting,
      editor: editorFor(setting, lists),
      loaded: /** @type {unknown} */ (null),
    }));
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
      const editor = kept.includes(entry.setting) ? editorFor(entry.setting, this.#lists) : entry.editor;
      editor.write(storedValue(this.#base, entry.setting));
      entry.loaded = editor.read();
    }
  }

  discard() {
    this.#rebase([]);
  }

  /** The edited settings, and the mistakes that are known without a request. */
  #read() {
    const { values, mistakes } = readAll(this.fields.map(entry => entry.editor));
    const changed = this.fields
      .map((entry, index) => ({ ...entry, value: values[index] }))
      .filter(({ value, loaded }) => value !== undefined && !isSame(value, loaded));
    const emptied = changed.filter(({ setting, value }) => value === null && !setting.clearable);
    mistakes.push(
      ...emptied.map(({ setting, editor }) => ({
        control: controlOf(editor),
        message: `${setting.label} cannot be removed from a mount. Enter a value.`,
      })),
    );
    return { edits: changed.filter(edit => !emptied.includes(edit)), mistakes };
  }

  /** Loads the newer mount, keeps the user's edits, and throws if the user must review the other changes first. */
  async #merge() {
    await this.#view.refresh();
    const { mount } = this.#view;
    const theirs = this.fields
      .map(entry => entry.setting)
      .filter(setting => !isSame(storedValue(mount, setting), storedValue(this.#base, setting)));
    const mine = this.#read().edits.map(edit => edit.setting);
    this.#rebase(mine);
    if (theirs.length === 0) return;
    const changes = theirs.map(setting => describe(setting, storedValue(mount, setting))).join("; ");
    const replaced = theirs
      .filter(setting => mine.includes(setting))
      .map(setting => setting.label)
      .join(", ");
    throw new Error(
      `Somebody else changed this mount while you were editing: ${changes}. Your edits are still in the form, but not saved yet. ` +
        (replaced ? `Saving again replaces their value of ${replaced} with yours.` : "Save again to add them."),
    );
  }

  async #send() {
    const [{ edits, mistakes }, { name }] = [this.#read(), this.#base];
    if (mistakes.length > 0) throw new InvalidFields(...mistakes, ...(await rejections(name, edits)));
    try {
      await api.patch(mountPath(name), requestFor(edits), { etag: this.#etag });
    } catch (error) {
      const found = error instanceof ApiError && error.status === 400 ? await rejections(name, edits) : [];
      throw found.length > 0 ? new InvalidFields(...found) : error;
    }
  }

  async save() {
    const { edits, mistakes } = this.#read();
    if (edits.length + mistakes.length === 0) return toast("Nothing has changed.", "info");
    try {
      await this.#send();
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 412)) throw error;
      await this.#merge();
      await this.#send();
    }
    await this.#view.refresh();
    this.#rebase([]);
    toast("Saved the settings.");
  }
}

/**
 * The basic settings, a relay's or a transcoder's own group, and the rest in folds.
 * @param {Draft} draft
 * @param {MountView} view
 */
function sections({ fields }, view) {
  /** @param {string[]} names */
  const named = names => names.flatMap(name => fields.filter(entry => entry.setting.name === name));
  /** @param {typeof fields} entries */
  const content = entries =>
    entries[0].setting.kind === "group"
      ? [h("p", { class: "muted" }, `${entries[0].setting.help}.`), entries[0].editor.element]
      : h(
          "div",
          { class: "fields" },
          entries.map(entry => entry.editor.element),
        );
  const listed = [...BASIC, ...SECTIONS.flatMap(([, names]) => names)];
  const others = { title: "Advanced", entries: fields.filter(entry => !listed.includes(entry.setting.name)) };
  const all = [...SECTIONS.map(([title, names]) => ({ title, entries: named(names) })), others].filter(
    ({ entries }) => entries.length > 0,
  );
  const own = all.filter(({ entries: [{ setting }] }) => setting.kind === "group" && storedValue(view.mount, setting));
  const folds = all
    .filter(section => !own.includes(section))
    .map(({ title, entries }) => {
      const summary = h("span");
      view.watch(mount => {
        const set = entries.filter(
          ({ setting }) =>
            setting !== USERNAME && !["", "false"].includes(valueText(setting, storedValue(mount, setting))),
        );
        setText(summary, set.length > 0 ? `Set: ${set.map(({ setting }) => setting.label).join(", ")}` : "");
      });
      return fold({ title, summary }, content(entries));
    });
  return [
    card("Basics", content(named(BASIC))),
    own.map(({ title, entries }) => card(title, content(entries))),
    card({ title: "More settings", description: "Most stations can leave these as they are." }, h("div", {}, folds)),
  ];
}

/**
 * @param {Mount} mount
 * @param {HTMLFormElement} settingsForm
 */
async function deleteMount(mount, settingsForm) {
  const { name } = mount;
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ path }) => {
    if (path.trim() !== name) throw new Error(`Type ${name} to confirm.`);
    await api.delete(mountPath(name));
  };
  const isDeleted = await formDialog(
    { title: `Delete ${streamName(mount)}?`, submit: "Delete mount", danger: true, onSubmit },
    h(
      "p",
      {},
      "Its source and listeners are disconnected, and it moves to the bin with its settings, DJs, shows and episodes.",
    ),
    field("Type the mount's path to confirm", input("path", { required: true, spellcheck: "false" }), {
      hint: `The path is ${name}`,
    }),
  );
  if (!isDeleted) return;
  settingsForm.reset();
  toast(`Deleted ${name}.`);
  navigate("#/mounts");
}

/** @param {MountView} view */
export async function settingsTab(view) {
  const { signal } = view.page;
  const [settings, files, mounts] = await Promise.all([
    api.all("mount-settings", { signal }),
    api.all("files", { signal }),
    api.all("mounts", { signal }),
  ]);
  const shown = [USERNAME, ...settings.filter(setting => !ON_OTHER_TABS.includes(setting.name))];
  const draft = new Draft(view, shown, { files, mounts: mounts.filter(mount => mount.name !== view.mount.name) });
  if (!canEdit(view.mount.name)) {
    return [
      notice("info", "Your role can read these settings, but not change them."),
      h("fieldset", { class: "stack", disabled: true }, sections(draft, view)),
    ];
  }
  const discard = button("Discard", () => {
    element.reset();
    draft.discard();
  });
  /** @type {HTMLFormElement} */
  const element = form(
    { submit: "Save settings", onSubmit: () => draft.save(), actions: discard },
    sections(draft, view),
  );
  element.classList.add("mounts-settings");
  const actions = button("Delete mount", () => deleteMount(view.mount, element), { kind: "danger", icon: "trash" });
  return [
    element,
    card({ title: "Delete this mount", description: "It goes off air at once, for every listener.", actions }),
  ];
}
