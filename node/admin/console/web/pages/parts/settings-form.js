// The fields of a show, a playlist, a DJ or an alert, built from the API's table of its settings.

import { ApiError, api, apiPath } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { InvalidFields } from "../../lib/form.js";
import { fold } from "../../lib/ui.js";
import { editorFor, readAll } from "./setting-fields.js";

/** @typedef {Record<string, any>} Values Settings by their field. Null or an empty list means "not set". */

/** @param {unknown} value */
export const isUnset = value => value === null || value === undefined || (Array.isArray(value) && value.length === 0);

/**
 * The settings that have a value, for a request that creates something.
 * @param {Values} values
 */
export const givenValues = values => Object.fromEntries(Object.entries(values).filter(([, value]) => !isUnset(value)));

export class SettingsForm {
  /** @type {{setting: Api.MountSetting, editor: import("./setting-fields.js").Editor}[]} */
  #fields = [];
  #table;
  #stored;

  /**
   * @param {Api.MountSetting[]} table
   * @param {Values} stored
   */
  constructor(table, stored) {
    this.#table = table;
    this.#stored = stored;
  }

  /**
   * @param {string} resource "show", "playlist", "dj" or "alert".
   * @param {Values} stored The values that the fields start with.
   */
  static async load(resource, stored) {
    return new SettingsForm(await api.all(apiPath("resources", resource, "settings")), stored);
  }

  /**
   * A setting's description, for a page that builds its own control.
   * @param {string} field
   */
  setting(field) {
    const found = this.#table.find(setting => setting.field === field);
    if (!found) throw new Error(`The server does not know the setting ${field}. Reload the page.`);
    return found;
  }

  /**
   * Builds the fields of these settings.
   * @param {string[]} fields
   */
  elements(...fields) {
    return fields.map(field => {
      const setting = this.setting(field);
      const editor = editorFor(setting, { files: [], mounts: [] });
      editor.write(this.#stored[field]);
      editor.element.dataset.field = field;
      this.#fields.push({ setting, editor });
      return editor.element;
    });
  }

  /**
   * A fold with every setting that has no field yet, so that a new setting needs no change to its page.
   * @param {string[]} except The settings for which the page has its own controls.
   */
  others(...except) {
    const isPlaced = (/** @type {Api.MountSetting} */ setting) =>
      except.includes(setting.field) || this.#fields.some(entry => entry.setting === setting);
    const fields = this.#table.filter(setting => !isPlaced(setting)).map(setting => setting.field);
    return (
      fields.length > 0 && fold({ title: "More settings" }, h("div", { class: "fields" }, this.elements(...fields)))
    );
  }

  /**
   * The values of the fields. Those in a hidden group are left out, and so keep their stored values.
   * @returns {Values}
   */
  read() {
    const shown = this.#fields.filter(({ editor }) => !editor.element.closest("fieldset:disabled"));
    const { values, mistakes } = readAll(shown.map(entry => entry.editor));
    if (mistakes.length > 0) throw new InvalidFields(...mistakes);
    return Object.fromEntries(shown.map(({ setting }, index) => [setting.field, values[index]]));
  }

  /**
   * The request that turns `before` into `after`. It keeps a default from becoming a set value.
   * @param {Values} before
   * @param {Values} after
   */
  changes(before, after) {
    const changed = Object.entries(after).filter(
      ([field, value]) => JSON.stringify(value) !== JSON.stringify(before[field]),
    );
    const clear = changed.filter(([field, value]) => isUnset(value) && this.setting(field).clearable);
    return { settings: givenValues(Object.fromEntries(changed)), clear: clear.map(([field]) => field) };
  }
}

/**
 * Explains a failed save whose ETag was stale, and passes on any other error.
 * @param {string} name The thing that was edited.
 * @returns {(error: unknown) => never}
 */
export const explainStale = name => error => {
  if (!(error instanceof ApiError && error.status === 412)) throw error;
  throw new Error(`Somebody else changed ${name} meanwhile, so nothing was saved. Cancel, and edit it again.`, {
    cause: error,
  });
};
