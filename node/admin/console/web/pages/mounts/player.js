// The player with which staff listen to a mount.

import { api, mountPath } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { canEdit } from "../../lib/session.js";
import { button, notice } from "../../lib/ui.js";
import { hasVideo } from "../parts/ffmpeg.js";
import { streamName } from "./mount.js";

const PLAYER_SCRIPT = "/static/player.js";
/** How long the link that plays a private mount admits the player, including its reconnections. */
const LINK_VALID_S = 4 * 3600;

/** @param {import("./mount.js").MountView} view */
export async function player(view) {
  await import(PLAYER_SCRIPT);
  const { name, settings } = view.mount;
  const element = /** @type {HTMLElement & {audio: HTMLAudioElement, video: HTMLVideoElement, play: () => void}} */ (
    document.createElement("autoradio-player")
  );
  element.setAttribute("mount", name);
  element.setAttribute("name", streamName(view.mount));
  element.setAttribute("query", "intro=0");
  // The player reads the public status, which leaves out hidden mounts. The page's own badge shows the state instead.
  element.setAttribute("label-off", "");
  view.watch(mount => element.toggleAttribute("video", hasVideo(mount)));
  // The player changes nodes by itself. Moving the console to another node would stop it.
  const markInUse = () => element.toggleAttribute("data-in-use", !element.audio.paused || !element.video.paused);
  for (const media of [element.audio, element.video])
    for (const event of ["play", "emptied"]) media.addEventListener(event, markInUse);
  if (!settings.private) return element;
  if (!canEdit(name)) return notice("info", "This mount is private. Ask an operator for a signed link to listen.");
  const slot = h(
    "div",
    {},
    button(
      "Listen with a signed link",
      async () => {
        const { query } = await api.post(mountPath(name, "links"), { valid_s: LINK_VALID_S });
        element.setAttribute("query", `${query}&intro=0`);
        fill(slot, element);
        element.play();
        element.shadowRoot?.querySelector("button")?.focus();
      },
      { icon: "headphones" },
    ),
  );
  return slot;
}
