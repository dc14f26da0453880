// The ffmpeg command that sends to a mount. It has the same options as the one that radioctl prints.

import { urlPath } from "../../lib/page.js";

/**
 * The fields of a mount that determine an encoder's settings.
 * @typedef {Pick<Api.MountInfo, "name" | "codec" | "listen_urls"> & Partial<Api.MountInfo>} Mount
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
const ALIASES = new Map([
  ["aacp", "aac"],
  ["ogg", "vorbis"],
  ["oga", "vorbis"],
  ["webm", "opus"],
]);
const H264 = "-c:v libx264 -preset veryfast -pix_fmt yuv420p -b:v 2500k -g 60";
/** The picture encoders, by the codec's name in a format. The default is H.264. @type {Record<string, string>} */
const VIDEO_ENCODERS = {
  vp8: "-c:v libvpx -deadline realtime -cpu-used 8 -b:v 2500k -g 60",
  vp9: "-c:v libvpx-vp9 -deadline realtime -cpu-used 8 -b:v 2500k -g 60",
  av1: "-c:v libsvtav1 -preset 10 -b:v 2500k -g 60",
  theora: "-c:v libtheora -b:v 2500k -g 60",
};

/** @param {Mount} mount */
const extension = mount => /\.([^./]*)$/.exec(mount.name)?.[1].toLowerCase() ?? "";

/**
 * Whether the format on air has a picture, or else the mount's extension implies one.
 * @param {Mount} mount
 */
export function hasVideo(mount) {
  return mount.codec ? /^mpegts| \d+x\d+/.test(mount.codec) : ["ts", "mkv"].includes(extension(mount));
}

/**
 * Whether the mount's extension promises another format than the one that OBS sends.
 * @param {Mount} mount
 */
export function hasAudioExtension(mount) {
  return Object.hasOwn(CODECS, ALIASES.get(extension(mount)) ?? extension(mount));
}

/**
 * The codec that is on air, or else the one that the mount's extension implies.
 * @param {Mount} mount
 */
export function codecOf(mount) {
  const names = [...mount.codec.split(" "), ALIASES.get(extension(mount)) ?? extension(mount)];
  return CODECS[names.find(name => Object.hasOwn(CODECS, name)) ?? (hasVideo(mount) ? "aac" : "mp3")];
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
  if (mount.codec ? mount.codec.startsWith("webm") : extension(mount) === "webm")
    return "audio/webm -cluster_time_limit 1000 -live 1 -f webm";
  return mount.codec.startsWith("flac") ? "audio/flac -f flac" : "application/ogg -f ogg";
}

/** @param {Mount} mount */
function videoOptions(mount) {
  const words = mount.codec.split(" ");
  const encoder = VIDEO_ENCODERS[words.find(word => Object.hasOwn(VIDEO_ENCODERS, word)) ?? ""];
  const size = words.find(word => /^\d+x\d+$/.test(word));
  const matroska = `video/${encoder ? "webm" : "x-matroska"} -cluster_time_limit 1000 -live 1 -f ${encoder ? "webm" : "matroska"}`;
  const format =
    { webm: matroska, mkv: matroska, ogg: "video/ogg -f ogg" }[words[0] || extension(mount)] ?? "video/mp2t -f mpegts";
  return `-i show.mp4 ${encoder ?? H264} ${size ? `-s ${size} ` : ""}${layout(mount)}-c:a ${codecOf(mount).encoder} -content_type ${format}`;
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
  const urls = servers(mount).map(({ host, port }) =>
    shellQuote(`icecast://${login}@${host}:${port}${urlPath(mount.name)}`),
  );
  // -vn drops cover art. Without -rw_timeout, ffmpeg takes minutes to notice that a machine has lost power.
  const audioOptions = `-i show.flac -vn ${layout(mount)}-c:a ${codec.encoder} -content_type ${codec.container ?? container(mount)}`;
  const send = `ffmpeg -re ${hasVideo(mount) ? videoOptions(mount) : audioOptions} -rw_timeout 4000000`;
  const body =
    urls.length === 1 ? `${send} ${urls[0]}` : `for url in ${urls.join(" ")}; do\n    ${send} "$url"\n  done`;
  return `while sleep 1; do\n  ${body}\ndone`;
}
