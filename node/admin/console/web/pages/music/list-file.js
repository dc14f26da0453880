// Reads the entries of an M3U or PLS file.

/** The character sets of old Windows, macOS and Unix programs. Where several fit, the first is used. */
const LEGACY_CHARSETS = [
  ...[1252, 1250, 1251, 1253, 1254, 1255, 1256, 1257, 1258, 874].map(page => `windows-${page}`),
  ...["shift_jis", "gb18030", "big5", "euc-kr", "euc-jp", "iso-8859-2", "koi8-r", "ibm866", "macintosh"],
];
/** The number of entries that are looked up to find the character set. */
const SAMPLES = 8;
const STREAM = /^(https?|icyx?|rtmps?|rtsp|mmsh?):\/\//i;

/** @param {string} text */
export const isAscii = text => !/[^\0-\x7f]/.test(text);

/**
 * The files that a list names, in order, and the number of its streams.
 * @param {string} text
 */
export function parseList(text) {
  // Joined files have a byte order mark in the middle, which trimming removes.
  const lines = text
    .split(/[\r\n]+/)
    .map(line => line.trim())
    .filter(Boolean);
  if (text.includes("\0") || /^<(\?xml|\?wpl|asx|playlist|!doctype|html)/i.test(lines[0] ?? ""))
    throw new Error("This is not an M3U or PLS file. Export the playlist in one of these formats.");
  const isPls = lines.some(line => /^\[playlist\]$/i.test(line));
  const entries = isPls
    ? lines
        .flatMap(line => [...line.matchAll(/^file(\d+)\s*=\s*(.+)$/gi)])
        .sort((first, second) => Number(first[1]) - Number(second[1]))
        .map(match => match[2])
    : lines.filter(line => !line.startsWith("#") || /^#(?!EXT)\S.*\.(mp3|m4a|flac|ogg|opus|wav)$/i.test(line));
  const files = entries.filter(entry => !STREAM.test(entry));
  return { files, streams: entries.length - files.length };
}

/**
 * The text of a file in UTF-16 or UTF-8; null for any other character set.
 * @param {Uint8Array} bytes
 */
function unicodeText(bytes) {
  // Without a byte order mark, the ASCII letter that starts a list gives UTF-16 away.
  if ((bytes[0] === 0xff && bytes[1] === 0xfe) || bytes[1] === 0) return new TextDecoder("utf-16le").decode(bytes);
  if ((bytes[0] === 0xfe && bytes[1] === 0xff) || bytes[0] === 0) return new TextDecoder("utf-16be").decode(bytes);
  const text = new TextDecoder().decode(bytes);
  // Some programs cut a title in the middle of a character, which does not spoil the paths.
  return parseList(text).files.some(file => file.includes("\ufffd")) && bytes[0] !== 0xef ? null : text;
}

/**
 * Reads a list in any character set. A legacy one is recognized by the names that it finds in the library.
 * @param {Uint8Array} bytes
 * @param {(name: string) => Promise<boolean>} isInLibrary Whether a file or a folder has this name.
 */
export async function readList(bytes, isInLibrary) {
  const text = unicodeText(bytes);
  if (text !== null) return parseList(text);
  /** @param {string} charset */
  const read = charset => parseList(new TextDecoder(charset).decode(bytes));
  let candidates = LEGACY_CHARSETS.map(charset => {
    const names = read(charset).files.flatMap(file => file.split(/[/\\]/).findLast(name => !isAscii(name)) ?? []);
    const count = Math.min(SAMPLES, names.length);
    return {
      charset,
      samples: Array.from({ length: count }, (_, index) => names[Math.floor((index * names.length) / count)]),
    };
  });
  for (let index = 0; index < SAMPLES && candidates.length > 1; index++) {
    const names = [...new Set(candidates.flatMap(({ samples }) => samples[index] ?? []))];
    const found = await Promise.all(names.map(isInLibrary));
    if (found.includes(true)) candidates = candidates.filter(({ samples }) => found[names.indexOf(samples[index])]);
  }
  return read(candidates[0].charset);
}
