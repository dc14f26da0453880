// Creates a mount.

import { api } from "../lib/api.js";
import { isHomeNode } from "../lib/connection.js";
import { showDialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { checkbox, field, form, input, select, showFields } from "../lib/form.js";
import { mountChoice } from "../lib/mount-picker.js";
import { mountHref, navigate } from "../lib/page.js";
import { isOwner, session } from "../lib/session.js";
import { toast } from "../lib/toast.js";
import { card, linkButton, pageHeader } from "../lib/ui.js";
import { encoderSettings, passwordNotice } from "./parts/encoder-settings.js";
import { handOverPassword } from "./parts/new-passwords.js";

const CODECS = [
  ["mp3", "MP3"],
  ["aac", "AAC"],
  ["opus", "Opus"],
  ["vorbis", "Vorbis"],
  ["flac", "FLAC"],
];
/** The codec that players expect from a path's extension. @type {Record<string, string>} */
const CODEC_BY_EXTENSION = {
  mp3: "mp3",
  aac: "aac",
  aacp: "aac",
  m4a: "aac",
  opus: "opus",
  ogg: "vorbis",
  oga: "vorbis",
  flac: "flac",
};

/** @param {string} text */
const withSlash = text => text.trim().replace(/^\/?/, "/");

/**
 * The codec follows the path's extension until the user chooses one.
 * @param {HTMLInputElement} path
 */
function codecField(path) {
  const codec = select("codec", CODECS);
  const isChosen = new AbortController();
  path.addEventListener(
    "input",
    () => {
      const extension = /\.(\w+)\s*$/.exec(path.value)?.[1].toLowerCase() ?? "";
      if (Object.hasOwn(CODEC_BY_EXTENSION, extension)) codec.value = CODEC_BY_EXTENSION[extension];
    },
    { signal: isChosen.signal },
  );
  codec.addEventListener("change", () => isChosen.abort());
  return field("Codec", codec);
}

/**
 * The choice of the audio's origin, and the fields of that choice.
 * @param {HTMLInputElement} path
 * @param {Api.MountRow[]} mounts
 */
function sourceFields(path, mounts) {
  const kind = select("kind", [
    ["encoder", "An encoder or DJs"],
    ["playlists", "Playlists"],
    ["relay", "Another server (relay)"],
    ...(mounts.length > 0 ? [["transcode", "Another mount, in another format"]] : []),
  ]);
  const groups = {
    relay: h(
      "fieldset",
      { class: "form" },
      field(
        "URL to relay",
        input("relay", { type: "url", required: true, placeholder: "https://example.org/stream.mp3" }),
      ),
      isOwner() &&
        checkbox("allow_private", "Allow private addresses", {
          hint: "Needed for a server in the station's own network.",
        }),
    ),
    transcode: h(
      "fieldset",
      { class: "form" },
      field("Mount to transcode", select("source", mounts.map(mountChoice))),
      codecField(path),
      field("Bit rate in kbit/s (optional)", input("bitrate", { type: "number", min: 1 })),
    ),
  };
  const show = () => Object.entries(groups).forEach(([name, group]) => showFields(group, name === kind.value));
  kind.addEventListener("change", show);
  show();
  return [field("The audio comes from", kind), groups.relay, groups.transcode];
}

/**
 * @param {import("../lib/form.js").Values} values
 * @param {HTMLFormElement} element
 */
async function create({ path, title, hidden, kind, relay, allow_private, source, codec, bitrate }, element) {
  const settings = {
    title: title.trim() || undefined,
    hidden: hidden ? true : undefined,
    relay: kind === "relay" ? { urls: [relay.trim()], allow_private: Boolean(allow_private) } : undefined,
    transcode:
      kind === "transcode" ? { source, codec, bitrate_kbit_per_s: bitrate ? Number(bitrate) : undefined } : undefined,
  };
  const { mount, password } = await api.post("mounts", { name: withSlash(path), settings });
  toast(`Created ${mount.name}.`);
  if (kind === "encoder") handOverPassword(mount.name, password);
  // After a failover, the next page loads from another node, and the password would not get there.
  if (kind === "encoder" && !isHomeNode()) {
    element.reset();
    await showDialog(
      `Settings for ${mount.name}`,
      passwordNotice(),
      encoderSettings(mount, mount.username, password).element,
    );
  }
  navigate(mountHref(mount.name, kind === "encoder" || kind === "playlists" ? kind : undefined));
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const mounts = await api.all("mounts", { signal: page.signal });
  const prefixes = isOwner() ? [] : session().prefixes.filter(prefix => prefix !== "/");
  const hint = [
    "The end of the address that listeners open. Its extension should name the format, such as .mp3, .aac or .ogg. ",
    prefixes.length > 0 && `Your mounts start with ${prefixes.join(" or ")}`,
  ];
  const path = input("path", { required: true, placeholder: "/live.mp3", value: prefixes[0], spellcheck: "false" });
  page.root.classList.add("narrow");
  page.root.append(
    pageHeader("New mount", {
      description: "A mount is one address that listeners tune in to. You can change everything but its path later.",
    }),
    card(
      null,
      form(
        { submit: "Create mount", onSubmit: create, actions: linkButton("Cancel", "#/mounts") },
        field("Path", path, { hint }),
        field("Name (optional)", input("title", { autocapitalize: "words" }), {
          hint: "Players and the public page show this name.",
        }),
        sourceFields(path, mounts),
        checkbox("hidden", "Keep it off the public page", { hint: "Anybody who knows its URL can still listen." }),
      ),
    ),
  );
}
