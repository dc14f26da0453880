// The users, and whether port 2379 requires a login.

import { api, apiPath, errorText } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { session, setSession } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, copyField, emptyState } from "../../lib/ui.js";
import { roleBadges, roleFields } from "./roles.js";

/** @typedef {() => Promise<void>} Refresh */

const REFRESH_MS = 10_000;


/** @param {string} name */
const isMe = name => session().kind === "user" && session().name === name;

/**
 * @param {string} title
 * @param {Api.UserWithPassword} credentials
 */
function showPassword(title, { user, password }) {
  return showDialog(title,
    h("p", {}, "Copy the password now. It is shown only once."),
    copyField("Console address", `${location.origin}/admin/`), copyField("User name", user.name), copyField("Password", password));
}

/** @param {Refresh} refresh */
async function addUser(refresh) {
  /** @type {Api.UserWithPassword | undefined} */
  const added = await formDialog({ title: "Add a user", submit: "Add user", onSubmit: ({ name, role, prefix }) => api.post("users", { name, role, prefix }) },
    field("User name", input("name", { required: true, maxlength: 64, spellcheck: "false" }), { hint: "No spaces or colons. The password is generated." }),
    roleFields());
  if (added) await Promise.all([showPassword("User added", added), refresh()]);
}

/** @param {string} name */
async function resetPassword(name) {
  const isOwn = isMe(name);
  const text = `The old password will stop working, and ${isOwn ? "your other sessions" : "their sessions"} will end.`;
  const onSubmit = () => api.post(apiPath("users", name, "password"));
  /** @type {Api.UserWithPassword | undefined} */
  const reset = await formDialog({ title: `Reset the password of ${name}?`, submit: "Reset password", danger: true, onSubmit }, h("p", {}, text));
  if (!reset) return;
  // The reset ended this session too. Without a new one, the login page would replace the dialog with the password.
  if (isOwn) await api.post("session", { username: name, password: reset.password }).then(setSession, error => toast(errorText(error), "bad"));
  await showPassword("Password reset", reset);
}

/**
 * @param {string} name
 * @param {Refresh} refresh
 */
async function deleteUser(name, refresh) {
  const text = isMe(name)
    ? "This is your own account, so you will be logged out. To get back in, run radioctl console on a node."
    : "They will be logged out everywhere. API tokens that they created keep working.";
  if (!await confirmDialog({ title: `Delete ${name}?`, text, confirm: "Delete user", action: () => api.delete(apiPath("users", name)) })) return;
  toast(`Deleted ${name}.`);
  await refresh();
}

/**
 * @param {boolean} enabled
 * @param {Refresh} refresh
 */
async function setAuth(enabled, refresh) {
  const text = enabled
    ? "etcdctl, radioctl --server and other programs that use port 2379 will need a user name and password. The admin socket is not affected."
    : "Anyone who can reach port 2379 will have full access to the cluster.";
  const submit = enabled ? "Require a login" : "Allow access without a login";
  const options = { title: `${submit} on port 2379?`, submit, danger: !enabled, onSubmit: () => api.put("auth", { enabled }) };
  if (await formDialog(options, h("p", {}, text))) await refresh();
}

/** @param {Refresh} refresh */
function usersTable(refresh) {
  /** @type {import("../../lib/table.js").Column<Api.UserInfo>[]} */
  const columns = [
    { label: "Name", wide: true, sort: user => user.name, cell: user => [h("strong", {}, user.name), isMe(user.name) && h("span", { class: "muted" }, " (you)")] },
    { label: "Role", sort: user => user.roles.join(), cell: user => roleBadges(user.roles, user.prefixes) },
    { label: "Login", cell: user => user.password ? "Password" : "Certificate only" },
    {
      label: "Actions", actions: true,
      cell: ({ name, password }) => h("div", { class: "row" },
        password && button("Reset password", () => resetPassword(name), { small: true, icon: "key", ariaLabel: `Reset password of ${name}` }),
        button("Delete", () => deleteUser(name, refresh), { small: true, kind: "danger", icon: "trash", ariaLabel: `Delete ${name}` })),
    },
  ];
  const empty = emptyState({
    icon: "users", title: "No users yet",
    text: "Add an owner for yourself, so that you can log in with a password instead of a link from radioctl console.",
  });
  return table({ label: "Users", columns, key: user => user.name, search: user => [user.name, ...user.roles, ...user.prefixes].join(" "), empty });
}

/** @param {import("../../lib/page.js").Page} page */
export async function usersTab({ signal, every }) {
  const users = usersTable(refresh);
  const auth = h("div", { class: "people-auth" });
  async function refresh() {
    const [rows, { enabled }] = await Promise.all([api.all("users", { signal }), api.get("auth", { signal })]);
    users.update(rows);
    patch(auth,
      enabled ? badge("Login required", "ok") : badge("No login required", "warn"),
      h("span", {}, enabled ? "The roles above also apply on this port." : "Anyone who can reach this port has full access."),
      button(enabled ? "Turn off" : "Require a login", () => setAuth(!enabled, refresh), { small: true }));
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const add = button("Add user", () => addUser(refresh), { kind: "primary", icon: "plus" });
  return [
    card({ title: "Users", description: "DJs need no user. They log in with the name and password that they stream with.", actions: add }, users.element),
    card({ title: "Port 2379", description: "etcdctl and radioctl --server use this port. The console and the HTTP API always require a login." }, auth),
  ];
}
