// Modal dialogs. The browser traps the focus in them, and returns it when they close.

import { h, uniqueId } from "./dom.js";
import { form } from "./form.js";
import { button } from "./ui.js";

/** @typedef {import("./dom.js").Child} Child */
/**
 * @template T
 * @typedef {T extends void | null ? true : T} Outcome
 */

/**
 * Opens a dialog, and resolves when it has closed.
 * @param {string} title
 * @param {(close: () => void) => Child} content
 * @returns {Promise<void>}
 */
function open(title, content) {
  const id = uniqueId();
  const dialog = h("dialog", { "aria-labelledby": id });
  dialog.append(
    h(
      "div",
      { class: "stack" },
      h("h2", { id }, title),
      content(() => dialog.close()),
    ),
  );
  // Closing would hide the result of a request that is in flight.
  dialog.addEventListener("cancel", event => {
    if (dialog.querySelector("[type=submit][aria-busy]")) event.preventDefault();
  });
  document.body.append(dialog);
  dialog.showModal();
  return new Promise(resolve =>
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve();
    }),
  );
}

/**
 * Resolves to the result of `onSubmit` (true if it returns nothing), or to undefined if the user cancels.
 * @template T
 * @param {{title: string, submit: string, onSubmit: (values: import("./form.js").Values, form: HTMLFormElement) => T, danger?: boolean, dismiss?: string}} options
 * @param {Child[]} children
 * @returns {Promise<Outcome<Awaited<T>> | undefined>}
 */
export async function formDialog({ title, submit, onSubmit, danger, dismiss = "Cancel" }, ...children) {
  /** @type {Promise<unknown>} */
  let outcome = Promise.resolve();
  await open(title, close => {
    const cancel = button(dismiss, close);
    // Enter must not confirm a destructive action by accident.
    cancel.autofocus = Boolean(danger);
    const element = form(
      {
        submit,
        danger,
        actions: cancel,
        onSubmit: async (values, formElement) => {
          const attempt = (async () => (await onSubmit(values, formElement)) ?? true)();
          // The form shows the error. A success counts even if the dialog was closed meanwhile.
          outcome = attempt.catch(() => undefined);
          await attempt;
          close();
        },
      },
      ...children,
    );
    if (element.querySelector("input, select, textarea")) cancel.autofocus = false;
    return element;
  });
  return /** @type {never} */ (outcome);
}

/**
 * Asks before a destructive action. Resolves to whether the user confirmed and the action succeeded.
 * @param {{title: string, text: Child, confirm: string, action?: () => unknown}} options
 */
export async function confirmDialog({ title, text, confirm, action }) {
  const onSubmit = async () => {
    await action?.();
  };
  return Boolean(await formDialog({ title, submit: confirm, danger: true, onSubmit }, h("p", {}, text)));
}

/**
 * Shows what else a change does. Resolves to whether the user still wants it.
 * @param {string[]} consequences
 */
export async function consequencesDialog(consequences) {
  const options = { title: "This change does more", submit: "Make the change", danger: true, onSubmit: () => true };
  const items = consequences.map(sentence => h("li", {}, sentence));
  return Boolean(await formDialog(options, h("ul", {}, items)));
}

/**
 * @param {string} title
 * @param {Child[]} children
 */
export function showDialog(title, ...children) {
  return open(title, close =>
    h("div", { class: "stack" }, ...children, h("div", { class: "row" }, button("Done", close, { kind: "primary" }))),
  );
}

/**
 * Offers actions, and runs the chosen one after the dialog has closed.
 * @param {string} title
 * @param {({label: string, run: () => unknown, kind?: import("./ui.js").ButtonOptions["kind"]} | false)[]} actions
 * @param {Child[]} children
 */
export async function actionDialog(title, actions, ...children) {
  /** @type {() => unknown} */
  let chosen = () => {};
  await open(title, close =>
    h(
      "div",
      { class: "stack" },
      ...children,
      h(
        "div",
        { class: "row" },
        actions.map(
          action =>
            action &&
            button(
              action.label,
              () => {
                chosen = action.run;
                close();
              },
              { kind: action.kind },
            ),
        ),
        button("Close", close, { kind: "quiet" }),
      ),
    ),
  );
  await chosen();
}

export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}
