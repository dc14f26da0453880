// Ready settings for butt, Mixxx and ffmpeg.

import { fill, h } from "../../lib/dom.js";
import { copyField, notice } from "../../lib/ui.js";
import { codecOf, ffmpegCommand, servers } from "./ffmpeg.js";

/** @typedef {import("./ffmpeg.js").Mount} Mount */
/** @typedef {{mount: Mount, user: string, password: string, host: string, port: string}} Login */

const PASSWORD_PLACEHOLDER = "PASSWORD";
const SHOUTCAST_PORT_DEFAULT = 8001;

/**
 * @param {string} instructions
 * @param {Record<string, string>} values By the labels that the program uses.
 */
function programSettings(instructions, values) {
  return [h("p", {}, instructions), h("div", { class: "fields" }, Object.entries(values).map(([label, value]) => copyField(label, value)))];
}

/** @type {Record<string, (login: Login) => import("../../lib/dom.js").Child>} */
const PROGRAMS = {
  butt: ({ mount, user, password, host, port }) => programSettings(
    `Open Settings, and add a server of the type Icecast. On the Audio tab, choose the codec ${codecOf(mount).label}.`,
    { "Address": host, "Port": port, "Password": password, "Icecast mountpoint": mount.name, "Icecast user": user }),
  Mixxx: ({ mount, user, password, host, port }) => programSettings(
    `Open Preferences, then Live Broadcasting. Choose the type Icecast 2 and the format ${codecOf(mount).label}, and turn on automatic reconnect.`,
    { Mount: mount.name, Host: host, Port: port, Login: user, Password: password }),
  ffmpeg: ({ mount, user, password }) => [
    h("p", {}, "Replace show.flac with your audio, and run this in a shell. The loop reconnects if a node dies."),
    copyField("ffmpeg command", ffmpegCommand(mount, user, password), { multiline: true }),
  ],
  SHOUTcast: ({ mount, user, password, host }) => programSettings(
    "For programs that only speak SHOUTcast v1. They add 1 to the port by themselves.",
    {
      Server: host,
      Port: String((mount.settings?.shoutcast_port ?? SHOUTCAST_PORT_DEFAULT) - 1),
      Password: user === mount.username ? password : `${user}:${password}`,
    }),
};

/**
 * The settings for each program, one program at a time.
 * @param {Mount} mount
 * @param {string} user
 * @param {string} password
 */
export function encoderSettings(mount, user, password) {
  const [server, ...others] = servers(mount);
  if (!server) return { element: notice("warn", "No node serves HTTP, so encoders cannot connect. Set --http-listen on a node."), setPassword() {} };
  const panel = h("div", { class: "stack" });
  let chosen = "butt";
  const names = Object.keys(PROGRAMS).filter(name => name !== "SHOUTcast" || mount.settings?.shoutcast);
  const choices = names.map(name => h("button", { type: "button", onclick: () => draw(name) }, name));
  /** @param {string} name */
  function draw(name) {
    chosen = name;
    for (const choice of choices) choice.ariaPressed = String(choice.textContent === name);
    fill(panel, PROGRAMS[name]({ mount, user, password: password || PASSWORD_PLACEHOLDER, host: server.host.replace(/^\[|\]$/g, ""), port: server.port }));
  }
  draw(chosen);
  const hint = mount.node_url
    ? `Until ${server.host} is delegated to the nodes, use a node's address instead, such as ${new URL(mount.node_url).hostname}.`
    : others.length > 0 && "Any node accepts the encoder. Give the cluster a domain, so that butt and Mixxx find another node if this one dies.";
  return {
    element: h("div", { class: "stack" },
      h("div", { class: "choices", role: "group", "aria-label": "Program" }, choices), panel, hint && h("p", { class: "hint" }, hint)),
    /** @param {string} text */
    setPassword(text) {
      password = text;
      draw(chosen);
    },
  };
}

export function passwordNotice() {
  return notice("warn", h("strong", {}, "Copy the password now. "), "It is shown only once, because only its hash is stored.");
}
