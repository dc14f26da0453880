// The tab "Encoder": settings to copy into butt, Mixxx, OBS and ffmpeg, and the mount's password.

import { api, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { mountHref } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { button, card, notice } from "../../lib/ui.js";
import { encoderSettings, passwordNotice } from "../parts/encoder-settings.js";
import { handOverPassword, takePassword } from "../parts/new-passwords.js";
import { streamName } from "./mount.js";

/** @param {import("./mount.js").MountView} view */
async function replacePassword({ page, mount }) {
  const reply = await formDialog(
    {
      title: `Replace the password of ${streamName(mount)}?`,
      submit: "Replace password",
      danger: true,
      onSubmit: () => api.post(mountPath(mount.name, "password")),
    },
    h(
      "p",
      {},
      "The old password stops working, and an encoder that uses it is disconnected. DJs keep their own passwords.",
    ),
  );
  if (!reply) return;
  handOverPassword(mount.name, reply.password);
  await page.reload();
}

/** @param {import("./mount.js").MountView} view */
export async function encoderTab(view) {
  const { mount } = view;
  const password = takePassword(mount.name);
  const settings = encoderSettings(mount, mount.username, password ?? "");
  const connected = h("div", { "aria-live": "polite" });
  view.watch(({ playing }) =>
    patch(
      connected,
      playing.kind === "source" &&
        notice("ok", "An encoder is on air. ", h("a", { href: mountHref(mount.name) }, "Listen to it"), "."),
    ),
  );
  const known = input("password", { spellcheck: "false", oninput: event => settings.setPassword(event.target.value) });
  const actions =
    canEdit(mount.name) && button("New password", () => replacePassword(view), { icon: "key", small: true });
  const element = card(
    { title: "Encoder settings", description: "Any program that can send to Icecast works.", actions },
    password
      ? h("div", { "data-in-use": true }, passwordNotice())
      : h(
          "div",
          { class: "fields" },
          field("Your password (optional)", known, { hint: "Fills in the settings below. It stays in this browser." }),
        ),
    settings.element,
    connected,
  );
  return [element];
}
