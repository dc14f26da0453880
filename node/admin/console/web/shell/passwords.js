// Choosing a password: the fields, and the dialog with which users and DJs change their own.

import { api } from "../lib/api.js";
import { formDialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { field, input } from "../lib/form.js";
import { isDj, session, setSession } from "../lib/session.js";
import { toast } from "../lib/toast.js";
import { confirmLeaving } from "./holds.js";

/** The nodes enforce the same minimum. */
const PASSWORD_LENGTH_MIN = 12;

/** The fields `password` and `repeated`. */
export function newPasswordFields() {
  const attributes = { type: "password", autocomplete: "new-password", required: true };
  const hint = `At least ${PASSWORD_LENGTH_MIN} characters. A few unrelated words work well.`;
  return [
    field("New password", input("password", { ...attributes, minlength: PASSWORD_LENGTH_MIN }), { hint }),
    field("Repeat the password", input("repeated", attributes)),
  ];
}

/**
 * The value of `newPasswordFields`. Throws if the two differ.
 * @param {import("../lib/form.js").Values} values
 */
export function chosenPassword({ password, repeated }) {
  if (password !== repeated) throw new Error("The two passwords differ. Type both again.");
  return password;
}

export async function changePassword() {
  // The new session reloads the page, which ends a DJ's broadcast.
  if (isDj() && !(await confirmLeaving())) return;
  /** @param {import("../lib/form.js").Values} values */
  const onSubmit = values =>
    api.put("session/password", { current_password: values.current, password: chosenPassword(values) });
  const renewed = await formDialog(
    { title: "Change your password", submit: "Change password", onSubmit },
    h(
      "p",
      { class: "muted" },
      "You stay logged in here. Your other sessions will end.",
      isDj() && " If you use an encoder, it is disconnected, and needs the new password.",
    ),
    // Password managers need the name to update the right entry.
    input("username", { value: session().name, autocomplete: "username", hidden: true }),
    field("Current password", input("current", { type: "password", autocomplete: "current-password", required: true })),
    newPasswordFields(),
  );
  if (!renewed) return;
  setSession(renewed);
  toast("Changed your password.");
}
