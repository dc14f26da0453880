import assert from "node:assert/strict";
import { test } from "node:test";

import { parseList, readList } from "../../web/pages/music/list-file.js";

const filesIn = async (bytes, library = []) => (await readList(bytes, async name => library.includes(name))).files;
const bytesOf = text => Buffer.from(text, "latin1");

test("an M3U file keeps its order and its repeats, with any line ending", () => {
  const text =
    "#EXTM3U\r#EXTINF:1,a.mp3\rb.mp3\r\n\n  a.mp3 \n# was c.mp3\n#1 Hit.mp3\nHTTP://radio.test/a\nsmb://nas/b.mp3\nb.mp3";
  assert.deepEqual(parseList(text), {
    files: ["b.mp3", "a.mp3", "#1 Hit.mp3", "smb://nas/b.mp3", "b.mp3"],
    streams: 1,
  });
});

test("a PLS file is ordered by its numbers", () => {
  const text = "[Playlist]\nFile10=c.mp3\nTitle10=C\nfile2 = a=b.mp3\nNumberOfEntries=1";
  assert.deepEqual(parseList(text).files, ["a=b.mp3", "c.mp3"]);
});

test("other formats are refused", () => {
  for (const text of ['<?xml version="1.0"?>\n<playlist/>', "ID3\0\0"])
    assert.throws(() => parseList(text), /not an M3U/);
});

test("Unicode is read with and without a byte order mark", async () => {
  for (const text of ["a/Ærø.mp3", "\ufeffa/Ærø.mp3"])
    for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()])
      assert.deepEqual(await filesIn(bytes), ["a/Ærø.mp3"]);
  assert.deepEqual(await filesIn(new Uint8Array()), []);
});

test("a damaged title does not change how the paths are read", async () => {
  assert.deepEqual(await filesIn(bytesOf("#EXTINF:1,Caf\xc3\nCaf\xc3\xa9.mp3")), ["Café.mp3"]);
});

test("the library decides between legacy character sets", async () => {
  const list = bytesOf("Caf\xe9.mp3\n\xe8as.mp3");
  assert.deepEqual(await filesIn(list), ["Café.mp3", "èas.mp3"]);
  assert.deepEqual(await filesIn(list, ["Café.mp3", "čas.mp3"]), ["Café.mp3", "čas.mp3"]);
  assert.deepEqual(await filesIn(bytesOf("D:\\\xca\xe8\xed\xee\\1.mp3"), ["Кино"]), ["D:\\Кино\\1.mp3"]);
  // The second byte of this character is a backslash.
  assert.deepEqual(await filesIn(bytesOf("a\\\x83\x5c.mp3"), ["ソ.mp3"]), ["a\\ソ.mp3"]);
});
