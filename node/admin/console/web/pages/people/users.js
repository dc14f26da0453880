// The users, and whether other programs need a login.

import { api, apiPath } from "../../lib/api.js";
import { formDialog, showDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { checkbox, field, input } from "../../lib/form.js";
import { formatDate } from "../../lib/format.js";
import { session } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, copyField, emptyState } from "../../lib/ui.js";
import { changePassword } from "../../shell/passwords.js";
import { createOwnAccount, inviteAgain, inviteUser, nameField } from "./invitations.js";
import { roleBadges, roleFields } from "./roles.js";

/** @typedef {() => Promise<void>} Refresh */
/** @typedef {Api.UserInfo & {invitation: Api.InvitationInfo | undefined}} User */

const REFRESH_MS = 10_000;

/** @param {string} name */
const isMe = name => session().kind === "user" && session().name === name;

/**
 * @param {string} title
 * @param {Api.UserWithPassword} credentials
 */
function showPassword(title, { user, password }) {
  return showDialog(
    title,
    h("p", {}, "Copy the password now. It is shown only once."),
    copyField("Console address", `${location.origin}/admin/`),
    copyField("User name", user.name),
    copyField("Password", password),
  );
}

/** @param {Refresh} refresh */
async function addUser(refresh) {
  /** @type {Api.UserWithPassword | undefined} */
  const added = await formDialog(
    {
      title: "Add a user",
      submit: "Add user",
      onSubmit: ({ name, role, prefix }) => api.post("users", { name, role, prefix }),
    },
    h(
      "p",
      { class: "muted" },
      "The password is generated, which suits a program. Invite a person instead, so that they choose their own.",
    ),
    nameField(),
    roleFields(),
  );
  if (added) await Promise.all([showPassword("User added", added), refresh()]);
}

/**
 * @param {User} user
 * @param {Refresh} refresh
 */
async function editUser({ name, roles, prefixes }, refresh) {
  const [first, ...others] = prefixes;
  /** @param {Record<string, string>} values */
  const onSubmit = ({ role = "", prefix, more = "" }) => {
    const all = prefix ? [prefix, ...more.split(/[\s,]+/).filter(Boolean)] : [];
    return api.patch(apiPath("users", name), { role, prefixes: all });
  };
  const more = field("Further mounts", input("more", { value: others.join(" "), spellcheck: "false" }), {
    hint: "Their paths, or the starts of their paths, with spaces between them.",
  });
  const options = { title: `Change the role of ${name}`, submit: "Save role", onSubmit };
  const note = h("p", { class: "muted" }, "The API tokens and signed links that the new role could not make will end.");
  const present = h("p", {}, "The new role replaces: ", roleBadges(roles, prefixes));
  if (await formDialog(options, present, roleFields(roles[0], first, more), note)) await refresh();
}

/** @param {Api.GrantInfo} grant */
const endsWithUser = ({ kind }) => kind === "api-token" || kind === "links";

/** @param {Api.GrantInfo[]} grants */
function revocationField(grants) {
  const ended = grants.filter(endsWithUser);
  const names = ended.map(({ kind, label, name, mount }) => (kind === "links" ? `links to ${mount}` : label || name));
  const label = "Revoke the API tokens and signed links that they made";
  return ended.length > 0 && checkbox("revoke_tokens", label, { checked: true, hint: names.join(", ") });
}

/**
 * @param {Api.GrantInfo[]} grants
 * @param {Record<string, unknown>} values
 */
const revocation = (grants, values) => ({
  query: { revoke_tokens: "revoke_tokens" in values || !grants.some(endsWithUser) },
});

/**
 * @param {string} name
 * @param {Refresh} refresh
 */
async function resetPassword(name, refresh) {
  const text =
    "Their password and any invitation will stop working at once, and their sessions will end. You get a generated password.";
  const { items } = await api.get(apiPath("users", name, "grants"));
  /** @param {Record<string, unknown>} values */
  const onSubmit = values => api.post(apiPath("users", name, "password"), undefined, revocation(items, values));
  /** @type {Api.UserWithPassword | undefined} */
  const reset = await formDialog(
    { title: `Reset the password of ${name}?`, submit: "Reset password", danger: true, onSubmit },
    h("p", {}, text),
    revocationField(items),
  );
  if (reset) await Promise.all([showPassword("Password reset", reset), refresh()]);
}

/** @param {Api.GrantInfo} grant */
function grantText({ kind, name, mount }) {
  if (kind === "source-password") return `the encoder of ${mount}`;
  if (kind === "listeners") return `listener accounts of ${mount}`;
  return kind === "dj" ? `the DJ ${name} of ${mount}` : `the ${kind} ${name}`;
}

/**
 * @param {string} name
 * @param {Refresh} refresh
 */
async function deleteUser(name, refresh) {
  const text = isMe(name)
    ? "This is your own account, so you will be logged out. To get back in, you will need an invitation from another owner, or a shell on a server."
    : "They will be logged out everywhere. Their unused invitations and join tokens will end.";
  const { items } = await api.get(apiPath("users", name, "grants"));
  const passwords = items.filter(grant => !endsWithUser(grant));
  const isDeleted = await formDialog(
    {
      title: `Delete ${name}?`,
      submit: "Delete user",
      danger: true,
      onSubmit: values => api.delete(apiPath("users", name), revocation(items, values)),
    },
    h("p", {}, text),
    revocationField(items),
    passwords.length > 0 && [
      h("p", {}, "They may know the passwords of these, which keep working until you reset or delete them:"),
      h(
        "ul",
        {},
        passwords.map(grant => h("li", {}, grantText(grant))),
      ),
    ],
  );
  if (!isDeleted) return;
  toast(`Deleted ${name}.`);
  await refresh();
}

/**
 * @param {boolean} enabled
 * @param {Refresh} refresh
 */
async function setAuth(enabled, refresh) {
  const text = enabled
    ? "The servers' administrators and trusted networks will need a user name and password on that port too. The console, encoders and listeners are not affected."
    : "The servers' administrators and trusted networks will have full control of the station without a login.";
  const submit = enabled ? "Require a login" : "Allow access without a login";
  const options = {
    title: `${submit} for other programs?`,
    submit,
    danger: !enabled,
    onSubmit: () => api.put("auth", { enabled }),
  };
  if (await formDialog(options, h("p", {}, text))) await refresh();
}

/** @param {User} user */
function loginText({ password, invitation }) {
  if (invitation)
    return [
      badge("Invited", "info"),
      h("div", { class: "muted small nowrap" }, `until ${formatDate(invitation.expires_ms)}`),
    ];
  return password ? "Password" : "Certificate only";
}

/** @param {Refresh} refresh */
function usersTable(refresh) {
  /** @type {import("../../lib/table.js").Column<User>[]} */
  const columns = [
    {
      label: "Name",
      wide: true,
      sort: user => user.name,
      cell: user => [h("strong", {}, user.name), isMe(user.name) && h("span", { class: "muted" }, " (you)")],
    },
    { label: "Role", sort: user => user.roles.join(), cell: user => roleBadges(user.roles, user.prefixes) },
    { label: "Login", cell: loginText },
    {
      label: "Actions",
      actions: true,
      cell: ({ name, password, ...user }) =>
        h(
          "div",
          { class: "row" },
          button("Edit", () => editUser(users.latest({ name, password, ...user }), refresh), {
            small: true,
            icon: "edit",
            ariaLabel: `Edit the role of ${name}`,
          }),
          password &&
            (isMe(name)
              ? button("Change password", changePassword, { small: true, icon: "key" })
              : [
                  button("New link", () => inviteAgain(name, refresh), {
                    small: true,
                    icon: "link",
                    ariaLabel: `New link for ${name}`,
                  }),
                  button("Reset password", () => resetPassword(name, refresh), {
                    small: true,
                    icon: "key",
                    ariaLabel: `Reset password of ${name}`,
                  }),
                ]),
          button("Delete", () => deleteUser(name, refresh), {
            small: true,
            kind: "danger",
            icon: "trash",
            ariaLabel: `Delete ${name}`,
          }),
        ),
    },
  ];
  const empty = emptyState({
    icon: "users",
    title: "No users yet",
    text: "Your login link worked only once. With an account, you can log in again at any time.",
    action: button("Create your account", createOwnAccount),
  });
  const users = table({
    label: "Users",
    columns,
    key: user => user.name,
    search: user => [user.name, ...user.roles, ...user.prefixes].join(" "),
    empty,
  });
  return users;
}

/** @param {import("../../lib/page.js").Page} page */
export async function usersTab({ signal, every }) {
  const users = usersTable(refresh);
  const auth = h("div", { class: "people-auth" });
  async function refresh() {
    const [rows, invitations, { enabled }] = await Promise.all([
      api.all("users", { signal }),
      api.all("invitations", { signal }),
      api.get("auth", { signal }),
    ]);
    const invited = new Map(invitations.map(invitation => [invitation.name, invitation]));
    users.update(rows.map(user => ({ ...user, invitation: invited.get(user.name) })));
    patch(
      auth,
      enabled ? badge("Login required", "ok") : badge("Login required, with exceptions", "ok"),
      h(
        "span",
        {},
        enabled
          ? "The roles above also apply to these programs."
          : "The servers' administrators and trusted networks need none.",
      ),
      button(enabled ? "Turn off" : "Require a login", () => setAuth(!enabled, refresh), { small: true }),
    );
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const add = [
    button("Add user", () => addUser(refresh)),
    button("Invite a person", () => inviteUser(refresh), { kind: "primary", icon: "plus" }),
  ];
  return [
    card(
      {
        title: "Users",
        description: "DJs need no user. They log in with the name and password of their encoder.",
        actions: add,
      },
      users.element,
    ),
    card(
      {
        title: "Access for other programs",
        description:
          "Tools such as etcdctl can manage the station without the console, on port 2379. Most stations use none.",
      },
      auth,
    ),
  ];
}
