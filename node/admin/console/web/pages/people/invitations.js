// Inviting people, and the first owner's own account.

import { ApiError, api, apiPath } from "../../lib/api.js";
import { formDialog, showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { formatDateTime } from "../../lib/format.js";
import { setSession } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { copyField, notice } from "../../lib/ui.js";
import { chosenPassword, newPasswordFields } from "../../shell/passwords.js";
import { roleFields } from "./roles.js";

const BAD_REQUEST = 400;

/** @param {string} [autocomplete] */
export function nameField(autocomplete = "off") {
  return field("User name", input("name", { required: true, maxlength: 64, spellcheck: "false", autocomplete }), {
    hint: "No spaces or colons.",
  });
}

/** @param {Api.InviteUserReply} reply */
export function invitationLink({ invitation, url, advice }) {
  // The nodes do not know the address of a proxy or a tunnel, so the link keeps the console's address unless it gains HTTPS.
  const link =
    location.protocol === "http:" && url.startsWith("https:") ? url : `${location.origin}/admin/${new URL(url).hash}`;
  return [
    h(
      "p",
      {},
      `Send them this link, at which they choose their password. It works once, until ${formatDateTime(invitation?.expires_ms ?? 0)}.`,
    ),
    copyField("Invitation link", link, { multiline: true }),
    advice &&
      link.startsWith("http:") &&
      notice(
        "warn",
        "The station has no HTTPS yet, so the link works only for people who reach the console as you do now.",
      ),
  ];
}

/** @param {Api.InviteUserReply} reply */
export const showLink = reply => showDialog(`Invitation for ${reply.invitation?.name}`, invitationLink(reply));

/** @param {() => Promise<void>} refresh */
export async function inviteUser(refresh) {
  const invited = await formDialog(
    {
      title: "Invite a person",
      submit: "Create link",
      onSubmit: ({ name, role, prefix }) => api.post("invitations", { name, role, prefix }),
    },
    nameField(),
    roleFields(),
  );
  if (invited) await Promise.all([showLink(invited), refresh()]);
}

/**
 * Replaces a lost invitation or a forgotten password.
 * @param {string} name
 * @param {() => Promise<void>} refresh
 */
export async function inviteAgain(name, refresh) {
  await Promise.all([showLink(await api.post("invitations", { name })), refresh()]);
}

/** Adds an owner, and logs in as that owner. */
export async function createOwnAccount() {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    const [{ name }, password] = [values, chosenPassword(values)];
    const { url } = await api.post("invitations", { name, role: "owner" });
    const invitation = new URLSearchParams(new URL(url).hash.slice(1)).get("invitation");
    return api.post("session", { invitation, password }).catch(async error => {
      // A rejected password must not leave an owner whom nobody can log in as.
      if (error instanceof ApiError && error.status === BAD_REQUEST) await api.delete(apiPath("users", name));
      throw error;
    });
  };
  const own = await formDialog(
    { title: "Create your account", submit: "Create account", onSubmit },
    nameField("username"),
    newPasswordFields(),
  );
  if (!own) return;
  setSession(own);
  toast(`You are now logged in as ${own.name}.`);
}
