// Reads the tags of a file on the DJ's computer. The file is never uploaded, so the library's reader cannot do it.

/** @typedef {{artist: string, title: string, album: string, label: string, isrc: string}} Tags */
/** @typedef {Iterable<[string, string]>} Fields Names as the format spells them, with their values. */

/** Keeps a title within the server's limit of 1,024 bytes. */
export const TAG_CHARS_MAX = 120;
/** Tags often follow a cover, so this much is read of the part that holds them. */
const READ_BYTES_MAX = 16 << 20;
/** Bounds the search through a damaged MP4 or WAV file. */
const PARTS_MAX = 100;

/** The names of each tag in Vorbis comments, ID3v2, MP4 and WAV, in upper case. */
const NAMES = {
  artist: ["ARTIST", "TPE1", "TP1", "©ART", "IART"],
  title: ["TITLE", "TIT2", "TT2", "©NAM", "INAM"],
  album: ["ALBUM", "TALB", "TAL", "©ALB", "IPRD"],
  label: ["LABEL", "ORGANIZATION", "PUBLISHER", "TPUB", "TPB"],
  isrc: ["ISRC", "TSRC", "TRC"],
};

/** @type {(file: Blob, start: number, length: number) => Promise<Uint8Array>} */
const read = async (file, start, length) =>
  new Uint8Array(await file.slice(start, start + Math.min(length, READ_BYTES_MAX)).arrayBuffer());
/** @type {(bytes: Uint8Array, start: number, length: number) => string} */
const ascii = (bytes, start, length) => String.fromCharCode(...bytes.subarray(start, start + length));
/** @type {(bytes: Uint8Array, start: number, length: number, base?: number) => number} */
const bigEndian = (bytes, start, length, base = 256) =>
  bytes.subarray(start, start + length).reduce((value, byte) => value * base + byte, 0);
/** @type {(bytes: Uint8Array, start: number) => number} */
const littleEndian = (bytes, start) => bytes.subarray(start, start + 4).reduceRight((sum, byte) => sum * 256 + byte, 0);

/**
 * Many taggers write UTF-8 where a format prescribes Latin-1.
 * @param {Uint8Array} bytes
 */
function text(bytes) {
  const utf8 = new TextDecoder().decode(bytes);
  return utf8.includes("\ufffd") ? new TextDecoder("windows-1252").decode(bytes) : utf8;
}

/** @param {Uint8Array} frame */
function id3Text(frame) {
  const [encoding, body] = [frame[0], frame.subarray(1)];
  if (encoding !== 1 && encoding !== 2) return text(body);
  return new TextDecoder(encoding === 2 || body[0] === 0xfe ? "utf-16be" : "utf-16le").decode(body);
}

/** @param {Uint8Array} bytes */
const resynchronised = bytes => bytes.filter((byte, index) => byte !== 0 || bytes[index - 1] !== 0xff);

/**
 * @param {Uint8Array} tag
 * @returns {Fields}
 */
function* id3v2(tag) {
  const [version, flags] = [tag[3], tag[5]];
  const bytes = version < 4 && flags & 0x80 ? resynchronised(tag) : tag;
  const [width, headerBytes, base] = version === 2 ? [3, 6, 256] : [4, 10, version === 3 ? 256 : 128];
  let at = 10 + (flags & 0x40 ? bigEndian(bytes, 10, 4, base) + (version === 3 ? 4 : 0) : 0);
  while (bytes[at]) {
    const [name, size] = [ascii(bytes, at, width), bigEndian(bytes, at + width, width, base)];
    const format = version === 4 ? bytes[at + 9] : 0;
    const frame = bytes.subarray(at + headerBytes + (format & 1 ? 4 : 0), at + headerBytes + size);
    at += headerBytes + size;
    if (!name.startsWith("T")) continue;
    const values = id3Text(format & 2 ? resynchronised(frame) : frame).split("\0");
    const key = /^TXX/.test(name) ? (values.shift() ?? "") : name;
    for (const value of values) yield [key, value];
  }
}

/**
 * @param {Uint8Array} tail The file's last 128 bytes.
 * @returns {Fields}
 */
function id3v1(tail) {
  if (ascii(tail, 0, 3) !== "TAG") return [];
  const field = (/** @type {number} */ index) => text(tail.subarray(3 + 30 * index, 33 + 30 * index)).split("\0")[0];
  return ["TITLE", "ARTIST", "ALBUM"].map((name, index) => [name, field(index)]);
}

/**
 * @param {Uint8Array} bytes
 * @returns {Fields}
 */
function* vorbisComments(bytes) {
  let at = 8 + littleEndian(bytes, 0);
  for (let left = littleEndian(bytes, at - 4); left > 0 && at < bytes.length; left--) {
    const end = at + 4 + littleEndian(bytes, at);
    const [name, ...value] = text(bytes.subarray(at + 4, end)).split("=");
    yield [name, value.join("=")];
    at = end;
  }
}

/** @param {Uint8Array} bytes */
function flac(bytes) {
  for (let at = 4; at < bytes.length; at += 4 + bigEndian(bytes, at + 1, 3)) {
    if ((bytes[at] & 0x7f) === 4) return vorbisComments(bytes.subarray(at + 4));
    if (bytes[at] & 0x80) break;
  }
  return [];
}

/**
 * The comments are the second packet, which starts on the second page and may fill many.
 * @param {Uint8Array} bytes
 */
function ogg(bytes) {
  const packet = new Uint8Array(bytes.length);
  for (let at = 0, length = 0; ascii(bytes, at, 4) === "OggS";) {
    const sizes = bytes.subarray(at + 27, at + 27 + bytes[at + 26]);
    const [start, size] = [at + 27 + sizes.length, sizes.reduce((sum, part) => sum + part, 0)];
    if (at > 0) {
      packet.set(bytes.subarray(start, start + size), length);
      length += size;
      if (sizes.some(part => part < 255)) break;
    }
    at = start + size;
  }
  const signature = ["OpusTags", "\x03vorbis"].find(start => ascii(packet, 0, start.length) === start);
  return signature ? vorbisComments(packet.subarray(signature.length)) : [];
}

/**
 * @param {Uint8Array} bytes
 * @returns {[string, Uint8Array][]}
 */
function boxes(bytes) {
  /** @type {[string, Uint8Array][]} */
  const found = [];
  for (let at = 0, size; (size = bigEndian(bytes, at, 4)) >= 8; at += size)
    found.push([ascii(bytes, at + 4, 4), bytes.subarray(at + 8, at + size)]);
  return found;
}

/** @type {(bytes: Uint8Array, name: string) => Uint8Array} */
const box = (bytes, name) => boxes(bytes).find(([found]) => found === name)?.[1] ?? new Uint8Array();

/**
 * @param {Blob} file
 * @returns {Promise<Fields>}
 */
async function mp4(file) {
  for (let at = 0, count = 0; at < file.size && count < PARTS_MAX; count++) {
    const head = await read(file, at, 16);
    const size = bigEndian(head, 0, 4) === 1 ? bigEndian(head, 8, 8) : bigEndian(head, 0, 4);
    if (ascii(head, 4, 4) === "moov") {
      const meta = box(box(await read(file, at + 8, size), "udta"), "meta").subarray(4);
      return boxes(box(meta, "ilst")).map(([name, item]) => [
        name === "----" ? text(box(item, "name").subarray(4)) : name,
        text(box(item, "data").subarray(8)),
      ]);
    }
    at += size;
  }
  return [];
}

/**
 * @param {Blob} file
 * @returns {Promise<Fields>}
 */
async function wav(file) {
  /** @type {[string, string][][]} */
  const [id3, info] = [[], []];
  for (let at = 12, count = 0; at < file.size && count < PARTS_MAX; count++) {
    const head = await read(file, at, 12);
    const [name, size] = [ascii(head, 0, 4).toUpperCase(), littleEndian(head, 4)];
    if (name === "ID3 ") id3.push(...id3v2(await read(file, at + 8, size)));
    // The other chunks of an INFO list have the same form as those of the file.
    const isInfo = name === "LIST" && ascii(head, 8, 4) === "INFO";
    if (/^I(ART|NAM|PRD)$/.test(name)) info.push([name, text(await read(file, at + 8, size))]);
    at += isInfo ? 12 : 8 + size + (size % 2);
  }
  return id3.length > 0 ? id3 : info;
}

/**
 * @param {Blob} file
 * @returns {Promise<Fields>}
 */
async function fieldsOf(file) {
  const head = await read(file, 0, 12);
  if (ascii(head, 0, 3) === "ID3") return id3v2(await read(file, 0, 10 + bigEndian(head, 6, 4, 128)));
  if (ascii(head, 0, 4) === "fLaC") return flac(await read(file, 0, file.size));
  if (ascii(head, 0, 4) === "OggS") return ogg(await read(file, 0, file.size));
  if (ascii(head, 0, 4) === "RIFF") return wav(file);
  return ascii(head, 4, 4) === "ftyp" ? mp4(file) : [];
}

/** @param {string} value */
const clean = value =>
  [
    ...value
      .replace(/[\p{Cc}\s]+/gu, " ")
      .trim()
      .normalize(),
  ]
    .slice(0, TAG_CHARS_MAX)
    .join("");

/**
 * A file without a title is named after its file name, such as "03 Artist - Title.mp3".
 * @param {File} file
 * @returns {Promise<Tags>}
 */
export async function readTags(file) {
  const sources = [[...(await fieldsOf(file))], [...id3v1(await read(file, Math.max(0, file.size - 128), 128))]];
  /** @param {keyof Tags} tag */
  const valuesOf = tag =>
    sources
      .map(fields => fields.filter(([name]) => NAMES[tag].includes(name.toUpperCase())))
      .map(fields => [...new Set(fields.map(([, value]) => clean(value)).filter(Boolean))])
      .find(values => values.length > 0) ?? [];
  const first = (/** @type {keyof Tags} */ tag) => valuesOf(tag)[0] ?? "";
  const stem = clean(file.name.replace(/\.\w{1,5}$/, "").replaceAll("_", " ")).replace(/^(0\d|\d\d? ?[.-])[ .-]+/, "");
  const [, artist = "", title = stem] = /^(.+?) - (.+)$/.exec(stem) ?? [];
  return {
    artist: clean(valuesOf("artist").join(", ")) || (first("title") ? "" : artist),
    title: first("title") || title,
    album: first("album"),
    label: first("label"),
    isrc: first("isrc"),
  };
}
