// Forms and their fields.

import { errorView } from "./advice.js";
import { ApiError, isAbort } from "./api.js";
import { fill, h, uniqueId } from "./dom.js";
import { plainWords } from "./messages.js";
import { notice, whileBusy } from "./ui.js";
import { withLabel } from "./words.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {import("./dom.js").Attributes} Attributes */
/** @typedef {Record<string, string>} Values A checkbox is "on" or absent. */

/** @typedef {{control: Element | null, message: string, view?: Child}} Mistake The message names its field. `view` is the message with links. */

/** The mistakes in a form. The form lists them, and shows each at its field. */
export class InvalidFields extends Error {
  /** @param {Mistake[]} mistakes */
  constructor(...mistakes) {
    super(mistakes.map(mistake => mistake.message).join(" "));
    this.mistakes = mistakes;
  }
}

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
  return h(
    "select",
    { name },
    choices.map(choice => {
      const [value, label] = typeof choice === "string" ? [choice, choice] : choice;
      return h("option", { value, selected: value === selected }, label);
    }),
  );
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
 * Checkboxes for choosing any number of values. `read` keeps the order in which they were written and chosen.
 * @param {string} label
 * @param {readonly (readonly string[])[]} choices Pairs of a value and its label.
 * @param {{hint?: Child, none?: string}} [options] `none` is shown if there are no choices.
 */
export function checkboxList(label, choices, { hint, none } = {}) {
  /** @type {string[]} */
  let chosen = [];
  const list = h("div", { class: "checkbox-list" });
  const element = h("fieldset", { class: "field" }, h("legend", {}, label), list);
  element.append(hintFor(element, hint) ?? "");
  /** @param {readonly string[]} choice */
  const item = ([value, text]) => {
    const box = checkbox("", text, { checked: chosen.includes(value) });
    box.addEventListener("change", () => {
      chosen = [...chosen.filter(other => other !== value), ...(box.matches(":has(:checked)") ? [value] : [])];
    });
    return box;
  };
  /** @param {string[] | null | undefined} values */
  const write = values => {
    chosen = values ?? [];
    const unlisted = chosen.filter(value => !choices.some(choice => choice[0] === value)).map(value => [value, value]);
    const items = [...unlisted, ...choices].map(item);
    fill(list, items.length > 0 ? items : h("p", { class: "muted" }, none));
  };
  write([]);
  return { element, read: () => chosen, write };
}

/**
 * Shows a group of fields, or hides it and has the form ignore it.
 * @param {HTMLFieldSetElement} group
 * @param {boolean} isShown
 */
export function showFields(group, isShown) {
  group.hidden = group.disabled = !isShown;
}

/**
 * Every control that breaks one of its own constraints. The browser would report only the first.
 * @param {HTMLFormElement} element
 * @returns {Mistake[]}
 */
function brokenConstraints(element) {
  const controls = /** @type {NodeListOf<HTMLInputElement>} */ (
    element.querySelectorAll(":is(input, select, textarea):invalid")
  );
  return [...controls].map(control => {
    const [label, { customError, valueMissing }] = [
      control.labels?.[0]?.textContent ?? control.ariaLabel,
      control.validity,
    ];
    if (customError) return { control, message: control.validationMessage };
    return { control, message: valueMissing ? `${label} is required.` : `${label}: ${control.validationMessage}` };
  });
}

/**
 * Marks the fields, unfolds them, and moves the focus to the first. Removes the earlier marks.
 * @param {HTMLFormElement} element
 * @param {Mistake[]} mistakes
 */
function markFields(element, mistakes) {
  for (const old of element.querySelectorAll(".field-error")) old.remove();
  for (const control of element.querySelectorAll("[aria-invalid]")) control.removeAttribute("aria-invalid");
  for (const { control, message, view } of mistakes) {
    control?.setAttribute("aria-invalid", "true");
    (control?.closest("fieldset.field") ?? control?.closest(".field"))?.append(
      h("p", { class: "field-error" }, view ?? message),
    );
    control?.closest("details")?.setAttribute("open", "");
  }
  /** @type {HTMLElement | null} */ (element.querySelector("[aria-invalid]"))?.focus();
}

/**
 * The labels of the fields, by the names that a node may use for them.
 * @param {HTMLFormElement} element
 */
function fieldLabels(element) {
  /** @type {Map<string, string>} */
  const labels = new Map();
  for (const { control, textContent } of element.querySelectorAll("label")) {
    const names = [control?.getAttribute("name"), control?.closest("[data-field]")?.getAttribute("data-field")];
    for (const name of names) if (name) labels.set(name, `“${textContent}”`);
  }
  return labels;
}

/**
 * The control of the field that the node has rejected. It is named like that field, or has the name in `data-field`.
 * The error's message gets the labels of the fields that it names.
 * @param {HTMLFormElement} element
 * @param {unknown} error
 * @returns {Mistake[]}
 */
function rejectedField(element, error) {
  if (!(error instanceof ApiError)) return [];
  const name = CSS.escape(error.field ?? "");
  /** @type {HTMLInputElement | null} */
  const control = name
    ? element.querySelector(`[name="${name}"]:enabled, [data-field="${name}"] :is(input, select, textarea):enabled`)
    : null;
  const label = control?.labels?.[0]?.textContent;
  if (label) withLabel(error, [error.field ?? "", control.name], label);
  error.message = plainWords(error.message, fieldLabels(element));
  return control ? [{ control, message: error.message, view: errorView(error) }] : [];
}

/** @param {unknown} error */
function errorNotice(error) {
  if (!(error instanceof InvalidFields) || error.mistakes.length < 2) return notice("bad", errorView(error));
  return notice(
    "bad",
    h("strong", {}, `Correct these ${error.mistakes.length} fields:`),
    h(
      "ul",
      { tabindex: 0 },
      error.mistakes.map(({ message }) => h("li", {}, message)),
    ),
  );
}

/**
 * @param {HTMLFormElement} element
 * @returns {Values}
 */
export function formValues(element) {
  return Object.fromEntries(
    [...new FormData(element)].map(([name, value]) => [name, typeof value === "string" ? value : value.name]),
  );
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
  const submitButton = h(
    "button",
    { type: "submit", class: danger ? "button danger solid" : "button primary" },
    submit,
  );
  const element = h(
    "form",
    { class: "form", novalidate: true },
    ...children,
    h("div", { class: "form-footer" }, errors, h("div", { class: "row" }, submitButton, actions)),
  );
  /** @param {boolean} isUnsaved */
  const markUnsaved = isUnsaved => element.toggleAttribute("data-unsaved", guard && isUnsaved);
  element.addEventListener("input", () => markUnsaved(true));
  element.addEventListener("reset", () => {
    markUnsaved(false);
    fill(errors);
    markFields(element, []);
  });
  element.addEventListener("submit", event => {
    event.preventDefault();
    whileBusy(submitButton, async () => {
      fill(errors);
      markFields(element, []);
      const mistakes = brokenConstraints(element);
      if (mistakes.length > 0) throw new InvalidFields(...mistakes);
      await onSubmit(formValues(element), element);
      markUnsaved(false);
    }).catch(error => {
      if (isAbort(error)) return;
      const mistakes = error instanceof InvalidFields ? error.mistakes : rejectedField(element, error);
      fill(errors, errorNotice(error));
      markFields(element, mistakes);
      // A single mistake is shown only at its field. Screen readers still get the alert.
      const atField = mistakes.length === 1 ? element.querySelector(".field-error") : null;
      const isShownAtField = Boolean(atField?.getClientRects().length);
      errors.classList.toggle("visually-hidden", isShownAtField);
      if (isShownAtField) atField?.scrollIntoView({ block: "center" });
      else errors.scrollIntoView({ block: "nearest" });
    });
  });
  return element;
}
