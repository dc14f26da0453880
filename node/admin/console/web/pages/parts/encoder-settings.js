// Ready settings for butt, Mixxx, OBS and ffmpeg.

import { fill, h } from "../../lib/dom.js";
import { urlPath } from "../../lib/page.js";
import { copyField, notice } from "../../lib/ui.js";
import { codecOf, ffmpegCommand, hasAudioExtension, hasVideo, servers } from "./ffmpeg.js";

/** @typedef {import("./ffmpeg.js").Mount} Mount */
/** @typedef {{mount: Mount, user: string, password: string, host: string, port: string}} Login */

const PASSWORD_PLACEHOLDER = "PASSWORD";
const SHOUTCAST_PORT_DEFAULT = 8001;

/**
 * @param {string} instructions
 * @param {Record<string, string>} values By the labels that the program uses.
 */
function programSettings(instructions, values) {
  return [
    h("p", {}, instructions),
    h(
      "div",
      { class: "fields" },
      Object.entries(values).map(([label, value]) => copyField(label, value)),
    ),
  ];
}

/** @param {Login} login */
function obsSettings({ mount, user, password }) {
  const [server] = mount.rtmp_urls ?? [];
  const secure = mount.rtmp_urls?.find(url => url.startsWith("rtmps:"));
  if (!server) {
    return notice(
      "warn",
      "OBS sends by RTMP, which is turned off. An owner can set the RTMP port to 1935 under Settings, Advanced.",
    );
  }
  return programSettings(
    "Open Settings, then Stream, and choose the service Custom. Under Output, keep H.264 and AAC. A keyframe interval of 2 s shortens the delay.",
    {
      Server: server,
      ...(secure && { "Encrypted URL": secure }),
      "Stream Key": `${urlPath(mount.name).slice(1)}?user=${encodeURIComponent(user)}&pass=${encodeURIComponent(password)}`,
    },
  );
}

/** @type {Record<string, (login: Login) => import("../../lib/dom.js").Child>} */
const PROGRAMS = {
  butt: ({ mount, user, password, host, port }) =>
    programSettings(
      `Open Settings, and add a server of the type Icecast. On the Audio tab, choose the codec ${codecOf(mount).label}.`,
      { Address: host, Port: port, Password: password, "Icecast mountpoint": mount.name, "Icecast user": user },
    ),
  Mixxx: ({ mount, user, password, host, port }) =>
    programSettings(
      `Open Preferences, then Live Broadcasting. Choose the type Icecast 2 and the format ${codecOf(mount).label}, and turn on automatic reconnect.`,
      { Mount: mount.name, Host: host, Port: port, Login: user, Password: password },
    ),
  OBS: obsSettings,
  ffmpeg: ({ mount, user, password }) => [
    h(
      "p",
      {},
      `Replace ${hasVideo(mount) ? "show.mp4 with your video" : "show.flac with your audio"}, and run this in a shell. The loop reconnects if a server dies.`,
    ),
    copyField("ffmpeg command", ffmpegCommand(mount, user, password), { multiline: true }),
  ],
  SHOUTcast: ({ mount, user, password, host }) =>
    programSettings("For programs that only speak SHOUTcast v1. They add 1 to the port by themselves.", {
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
  if (!server)
    return {
      element: notice("warn", "Encoders cannot connect, because HTTP is turned off on every server."),
      setPassword() {},
    };
  const panel = h("div", { class: "stack" });
  /** @type {Record<string, boolean>} */
  const isUnsuitable = {
    butt: hasVideo(mount),
    Mixxx: hasVideo(mount),
    OBS: hasAudioExtension(mount),
    SHOUTcast: !mount.settings?.shoutcast,
  };
  const names = Object.keys(PROGRAMS).filter(name => !isUnsuitable[name]);
  let [chosen] = names;
  const choices = names.map(name => h("button", { type: "button", onclick: () => draw(name) }, name));
  /** @param {string} name */
  function draw(name) {
    chosen = name;
    for (const choice of choices) choice.ariaPressed = String(choice.textContent === name);
    fill(
      panel,
      PROGRAMS[name]({
        mount,
        user,
        password: password || PASSWORD_PLACEHOLDER,
        host: server.host.replace(/^\[|\]$/g, ""),
        port: server.port,
      }),
    );
  }
  draw(chosen);
  const hint = mount.node_url
    ? `Until ${server.host} is delegated to the servers, use a server's address instead, such as ${new URL(mount.node_url).hostname}.`
    : others.length > 0 &&
      "Any server accepts the encoder. Give the station a domain, so that the encoder finds another server if this one dies.";
  return {
    element: h(
      "div",
      { class: "stack" },
      h("div", { class: "choices", role: "group", "aria-label": "Program" }, choices),
      panel,
      hint && h("p", { class: "hint" }, hint),
    ),
    /** @param {string} text */
    setPassword(text) {
      password = text;
      draw(chosen);
    },
  };
}

export function passwordNotice() {
  return notice(
    "warn",
    h("strong", {}, "Copy the password now. "),
    "It is shown only once, because only its hash is stored.",
  );
}
