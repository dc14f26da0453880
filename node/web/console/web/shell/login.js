// The login page, for users and DJs.

import { api } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { field, form, input } from "../lib/form.js";
import { setSession } from "../lib/session.js";
import { notice } from "../lib/ui.js";
import { logo } from "./layout.js";

/** @param {import("../lib/form.js").Values} values */
async function logIn({ username, password, mount }) {
  const path = mount.trim().replace(/^\/?(?=.)/, "/");
  setSession(await api.post("session", { username: username.trim(), password, mount: path || undefined }));
}

/** @param {string} [message] */
export function loginPage(message) {
  return h("main", { class: "login stack" },
    h("p", { class: "brand" }, logo(), "autoradio"),
    h("div", { class: "card" },
      h("h1", {}, "Log in"),
      message && h("div", { role: "alert" }, notice("warn", message)),
      form({ submit: "Log in", onSubmit: logIn, guard: false },
        field("User name", input("username", { autocomplete: "username", spellcheck: "false", required: true })),
        field("Password", input("password", { type: "password", autocomplete: "current-password", required: true })),
        h("details", {}, h("summary", {}, "DJ on several mounts?"),
          field("Mount", input("mount", { placeholder: "/live.mp3" }), { hint: "Choose the mount to log in to." })))),
    h("p", { class: "muted small" }, "No account yet? Run ", h("code", {}, "radioctl console"),
      " on any node, and open the link that it prints. DJs log in with the name and password of their encoder."));
}

/**
 * Replaces the login page where the node refuses logins. It has no form, so that no password travels in plain text.
 * @param {string} reason
 */
export function refusalPage(reason) {
  return h("main", { class: "login stack" },
    h("p", { class: "brand" }, logo(), "autoradio"),
    h("div", { class: "card" }, h("h1", {}, "Logins are refused here"), notice("warn", reason)));
}
