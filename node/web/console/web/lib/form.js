// Forms and their fields.

import { errorText, isAbort } from "./api.js";
import { fill, h, uniqueId } from "./dom.js";
import { notice, whileBusy } from "./ui.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {import("./dom.js").Attributes} Attributes */
/** @typedef {Record<string, string>} Values A checkbox is "on" or absent. */

/**
 * @param {HTMLElement} control
 * @param {Child} hint
 */
function hintFor(control, hint) {
  if (!hint) return null;
  const id = uniqueId();
  control.setAttribute("aria-describedby", id);
  return h("p", { id, class: "hint" }, hint);
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {{hint?: Child}} [options]
 */
export function field(label, control, { hint } = {}) {
  control.id ||= uniqueId();
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control, hintFor(control, hint));
}

/**
 * @param {string} name
 * @param {Attributes} [attributes]
 */
export function input(name, attributes = {}) {
  return h("input", { name, type: "text", autocomplete: "off", autocapitalize: "off", ...attributes });
}

/**
 * @param {string} name
 * @param {Attributes} [attributes] `value` is the initial text.
 */
export function textarea(name, { value, ...attributes } = {}) {
  return h("textarea", { name, rows: 3, autocapitalize: "off", ...attributes }, String(value ?? ""));
}

/**
 * @param {string} name
 * @param {readonly (string | readonly string[])[]} choices Values, or pairs of a value and its label.
 * @param {string | null} [selected]
 */
export function select(name, choices, selected) {
  return h("select", { name }, choices.map(choice => {
    const [value, label] = typeof choice === "string" ? [choice, choice] : choice;
    return h("option", { value, selected: value === selected }, label);
  }));
}

/**
 * A checkbox with its label.
 * @param {string} name
 * @param {string} label
 * @param {{checked?: boolean, hint?: Child}} [options]
 */
export function checkbox(name, label, { checked, hint } = {}) {
  const control = h("input", { type: "checkbox", name, checked, id: uniqueId() });
  return h("div", { class: "field checkbox" }, control, h("label", { for: control.id }, label), hintFor(control, hint));
}

/**
 * @param {HTMLFormElement} element
 * @returns {Values}
 */
export function formValues(element) {
  return Object.fromEntries([...new FormData(element)].map(([name, value]) => [name, typeof value === "string" ? value : value.name]));
}

/**
 * @typedef {object} FormOptions
 * @property {string} submit The label of the submit button.
 * @property {(values: Values, form: HTMLFormElement) => unknown} onSubmit Its error is shown in the form.
 * @property {Child} [actions] More buttons.
 * @property {boolean} [danger]
 * @property {boolean} [guard] Whether unsaved input keeps the user from leaving the page unawares. True by default.
 */

/**
 * @param {FormOptions} options
 * @param {Child[]} children
 */
export function form({ submit, onSubmit, actions, danger, guard = true }, ...children) {
  const errors = h("div", { class: "form-error", role: "alert" });
  const submitButton = h("button", { type: "submit", class: danger ? "button danger solid" : "button primary" }, submit);
  const element = h("form", { class: "form" }, ...children,
    h("div", { class: "form-footer" }, errors, h("div", { class: "row" }, submitButton, actions)));
  /** @param {boolean} isUnsaved */
  const markUnsaved = isUnsaved => element.toggleAttribute("data-unsaved", guard && isUnsaved);
  element.addEventListener("input", () => markUnsaved(true));
  element.addEventListener("reset", () => {
    markUnsaved(false);
    fill(errors);
  });
  element.addEventListener("submit", event => {
    event.preventDefault();
    whileBusy(submitButton, async () => {
      fill(errors);
      await onSubmit(formValues(element), element);
      markUnsaved(false);
    }).catch(error => {
      if (isAbort(error)) return;
      fill(errors, notice("bad", errorText(error)));
      errors.scrollIntoView({ block: "nearest" });
    });
  });
  return element;
}
