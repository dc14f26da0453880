// The parts that the pages which create DJs share.

import { api, errorText, mountPath } from "../../lib/api.js";
import { showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { fold, notice } from "../../lib/ui.js";
import { invitationLink } from "../people/invitations.js";
import { encoderSettings } from "./encoder-settings.js";

/** A new DJ takes over from the mount's own encoder, which has priority 0. */
export const DJ_PRIORITY = 10;

/**
 * @param {Api.MountInfo} mount
 * @param {{dj: Api.Dj, password: string}} reply
 */
function passwordSettings(mount, { dj, password }) {
  return [
    notice(
      "warn",
      h("strong", {}, "Pass the password on now. "),
      "It is shown only once. With it, the DJ can also log in to this console and go on air from the browser.",
    ),
    encoderSettings(mount, dj.name, password).element,
  ];
}

/**
 * @param {Api.MountInfo} mount
 * @param {{dj: Api.Dj, password: string}} reply
 */
export const showDjPassword = (mount, reply) =>
  showDialog(`Settings for ${reply.dj.name}`, passwordSettings(mount, reply));

/**
 * Shows a new DJ's invitation. Their generated password works until they have chosen one.
 * @param {Api.MountInfo} mount
 * @param {{dj: Api.Dj, password: string}} reply
 */
export async function welcomeDj(mount, reply) {
  const password = passwordSettings(mount, reply);
  const content = await api.post(mountPath(mount.name, "djs", reply.dj.name, "invitation")).then(
    invited => [invitationLink(invited), fold({ title: "Or pass on a generated password" }, password)],
    error => [notice("info", `No invitation link could be made. ${errorText(error)}`), password],
  );
  await showDialog(`Settings for ${reply.dj.name}`, ...content);
}
