// The parts that the pages which create DJs share.

import { showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { notice } from "../../lib/ui.js";
import { encoderSettings } from "./encoder-settings.js";

/** A new DJ takes over from the mount's own encoder, which has priority 0. */
export const DJ_PRIORITY = 10;

/**
 * @param {Api.MountInfo} mount
 * @param {{dj: Api.Dj, password: string}} reply
 */
export function showDjPassword(mount, { dj, password }) {
  return showDialog(
    `Settings for ${dj.name}`,
    notice(
      "warn",
      h("strong", {}, "Pass the password on now. "),
      "It is shown only once. With it, the DJ can also log in to this console and go on air from the browser.",
    ),
    encoderSettings(mount, dj.name, password).element,
  );
}
