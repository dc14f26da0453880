// The pages before a login: the form for users and DJs, and the page that an invitation opens.

import { api } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { field, form, input } from "../lib/form.js";
import { setSession } from "../lib/session.js";
import { notice } from "../lib/ui.js";
import { logo } from "./layout.js";
import { chosenPassword, newPasswordFields } from "./passwords.js";

/** @param {import("../lib/form.js").Values} values */
async function logIn({ username, password, mount }) {
  const path = mount.trim().replace(/^\/?(?=.)/, "/");
  setSession(await api.post("session", { username: username.trim(), password, mount: path || undefined }));
}

/** @param {string} [message] */
export function loginPage(message) {
  return h(
    "main",
    { class: "login stack" },
    h("p", { class: "brand" }, logo(), "autoradio"),
    h(
      "div",
      { class: "card" },
      h("h1", {}, "Log in"),
      message && h("div", { role: "alert" }, notice("warn", message)),
      form(
        { submit: "Log in", onSubmit: logIn, guard: false },
        field("User name", input("username", { autocomplete: "username", spellcheck: "false", required: true })),
        field("Password", input("password", { type: "password", autocomplete: "current-password", required: true })),
        h(
          "details",
          {},
          h("summary", {}, "DJ on several mounts?"),
          field("Mount", input("mount", { placeholder: "/live.mp3" }), { hint: "Choose the mount to log in to." }),
        ),
      ),
    ),
    h(
      "p",
      { class: "muted small" },
      "DJs log in here too. If you have no account or forgot your password, ask an owner for an invitation.",
    ),
    h(
      "p",
      { class: "muted small" },
      "If no owner can log in, ",
      h("code", {}, "radioctl console"),
      " on a server prints a login link.",
    ),
  );
}

/** Removes an invitation from the address and the history, and returns it. */
export function takeInvitation() {
  if (!location.hash.startsWith("#invitation=")) return null;
  const fields = new URLSearchParams(location.hash.slice(1));
  history.replaceState(null, "", `${location.pathname}#/`);
  return { secret: fields.get("invitation") ?? "", user: fields.get("user") ?? "" };
}

/** @param {{secret: string, user: string}} invitation */
export function invitationPage({ secret, user }) {
  /** @param {import("../lib/form.js").Values} values */
  const onSubmit = async values =>
    setSession(await api.post("session", { invitation: secret, password: chosenPassword(values) }));
  return h(
    "main",
    { class: "login stack" },
    h("p", { class: "brand" }, logo(), "autoradio"),
    h(
      "div",
      { class: "card" },
      h("h1", {}, "Choose your password"),
      form(
        { submit: "Save and log in", onSubmit, guard: false },
        field("User name", input("username", { value: user, autocomplete: "username", readonly: true }), {
          hint: "From now on, log in with this name.",
        }),
        newPasswordFields(),
      ),
    ),
    h("p", { class: "muted small" }, "Already chose one? ", h("a", { href: location.pathname }, "Log in"), "."),
  );
}

/**
 * Replaces the login page where the node refuses logins. It has no form, so that no password travels in plain text.
 * @param {string} reason
 */
export function refusalPage(reason) {
  return h(
    "main",
    { class: "login stack" },
    h("p", { class: "brand" }, logo(), "autoradio"),
    h("div", { class: "card" }, h("h1", {}, "Logins are refused here"), notice("warn", reason)),
  );
}
