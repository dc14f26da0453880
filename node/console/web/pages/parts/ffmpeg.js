// The ffmpeg command that sends to a mount. It has the same options as the one that radioctl prints.

import { urlPath } from "../../lib/page.js";

/**
 * The fields of a mount that determine an encoder's settings.
 * @typedef {object} Mount
 * @property {string} name
 * @property {string} codec The format on air, or "".
 * @property {string[]} listen_urls
 * @property {string} [node_url]
 * @property {string} [username]
 * @property {Record<string, any>} [settings]
 */

/** @type {Record<string, {label: string, encoder: string, container?: string}>} */
const CODECS = {
  mp3: { label: "MP3", encoder: "libmp3lame -b:a 128k", container: "audio/mpeg -f mp3" },
  aac: { label: "AAC", encoder: "aac -b:a 128k", container: "audio/aac -f adts" },
  // libvorbis rejects a fixed bit rate at low sample rates.
  vorbis: { label: "Ogg Vorbis", encoder: "libvorbis -q:a 4" },
  opus: { label: "Opus", encoder: "libopus -b:a 96k" },
  flac: { label: "FLAC", encoder: "flac" },
};
const ALIASES = new Map([["aacp", "aac"], ["ogg", "vorbis"], ["oga", "vorbis"], ["webm", "opus"]]);

/** @param {Mount} mount */
const extension = mount => /\.([^./]*)$/.exec(mount.name)?.[1].toLowerCase() ?? "";

/**
 * The codec that is on air, or else the one that the mount's extension implies.
 * @param {Mount} mount
 */
export function codecOf(mount) {
  const names = [...mount.codec.split(" "), ALIASES.get(extension(mount)) ?? extension(mount)];
  return CODECS[names.find(name => Object.hasOwn(CODECS, name)) ?? "mp3"];
}

/**
 * The options that keep the sample rate and channels on air, because some players stop when those change.
 * @param {Mount} mount
 */
function layout(mount) {
  const [, rateHz, channels] = /(\d+) Hz (mono|stereo|\d+)/.exec(mount.codec) ?? [];
  if (!rateHz) return "";
  return `-ar ${codecOf(mount) === CODECS.opus ? 48_000 : rateHz} -ac ${{ mono: 1, stereo: 2 }[channels] ?? channels} `;
}

/** @param {Mount} mount */
function container(mount) {
  if (mount.codec ? mount.codec.startsWith("webm") : extension(mount) === "webm") return "audio/webm -cluster_time_limit 1000 -live 1 -f webm";
  return mount.codec.startsWith("flac") ? "audio/flac -f flac" : "application/ogg -f ogg";
}

/** @param {string} word */
const shellQuote = word => `'${word.replaceAll("'", "'\\''")}'`;

/**
 * The host and port of each server that encoders can connect to.
 * @param {Mount} mount
 */
export function servers(mount) {
  return mount.listen_urls.map(text => new URL(text)).map(url => ({ host: url.hostname, port: url.port || "80" }));
}

/**
 * A loop for a POSIX shell. The loop is needed because ffmpeg exits when its node dies.
 * @param {Mount} mount
 * @param {string} user
 * @param {string} password
 */
export function ffmpegCommand(mount, user, password) {
  const codec = codecOf(mount);
  const login = `${encodeURIComponent(user)}:${encodeURIComponent(password)}`;
  const urls = servers(mount).map(({ host, port }) => shellQuote(`icecast://${login}@${host}:${port}${urlPath(mount.name)}`));
  // -vn drops cover art. Without -rw_timeout, ffmpeg takes minutes to notice that a machine has lost power.
  const send = `ffmpeg -re -i show.flac -vn ${layout(mount)}-c:a ${codec.encoder} -content_type ${codec.container ?? container(mount)} -rw_timeout 4000000`;
  const body = urls.length === 1 ? `${send} ${urls[0]}` : `for url in ${urls.join(" ")}; do\n    ${send} "$url"\n  done`;
  return `while sleep 1; do\n  ${body}\ndone`;
}
