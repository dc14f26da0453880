//! Builds the files that the tests read.

mod charsets;
mod containers;
mod id3;
mod limits;
mod names;

use std::io::Cursor;

use crate::FileTags;

const JPEG: &[u8] = b"\xff\xd8\xff\xe0front";
const PNG: &[u8] = b"\x89PNG\r\n\x1a\nback";

fn read(parts: &[&[u8]]) -> FileTags {
    crate::read(Cursor::new(parts.concat())).unwrap()
}

/// The artists and the title, as `Ann|Bob: Title`.
fn shown(tags: &FileTags) -> String {
    format!("{}: {}", tags.artists.join("|"), tags.title)
}

fn padded(bytes: &[u8], len: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes.resize(len, 0);
    bytes
}

fn le(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_le_bytes()
}

fn be(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_be_bytes()
}

fn synchsafe(number: usize) -> [u8; 4] {
    [21, 14, 7, 0].map(|shift| ((number >> shift) & 127) as u8)
}

fn mp3() -> Vec<u8> {
    padded(b"\xff\xfb\x90\x44", 417).repeat(3)
}

fn id3v2_around(version: u8, flags: u8, body: &[u8]) -> Vec<u8> {
    [b"ID3", &[version, 0, flags][..], &synchsafe(body.len()), body].concat()
}

fn frame(version: u8, id: &str, body: &[u8]) -> Vec<u8> {
    match version {
        2 => [id.as_bytes(), &be(body.len())[1..], body].concat(),
        3 => [id.as_bytes(), &be(body.len()), b"\0\0", body].concat(),
        _ => [id.as_bytes(), &synchsafe(body.len()), b"\0\0", body].concat(),
    }
}

fn id3v2(version: u8, frames: &[(&str, &[u8])]) -> Vec<u8> {
    id3v2_around(version, 0, &frames.iter().map(|(id, body)| frame(version, id, body)).collect::<Vec<_>>().concat())
}

/// The body of an APIC frame that claims to be PNG.
fn apic(picture_type: u8, data: &[u8]) -> Vec<u8> {
    [b"\0image/png\0", &[picture_type][..], b"text\0", data].concat()
}

fn id3v1(artist: &[u8], title: &[u8]) -> Vec<u8> {
    [b"TAG", &padded(title, 30)[..], &padded(artist, 30), &[b' '; 30], b"2001", &[0; 29], &[7, 17]].concat()
}

fn ape(items: &[(&str, &[u8])]) -> Vec<u8> {
    let item = |(name, value): &(&str, &[u8])| [&le(value.len())[..], &[0; 4], name.as_bytes(), b"\0", value].concat();
    let body: Vec<_> = items.iter().flat_map(item).collect();
    [&body[..], b"APETAGEX", &le(2_000), &le(body.len() + 32), &le(items.len()), &[0; 12]].concat()
}

fn chunk(id: &str, body: &[u8]) -> Vec<u8> {
    [id.as_bytes(), &le(body.len()), &padded(body, body.len().next_multiple_of(2))].concat()
}

fn wav(chunks: &[Vec<u8>]) -> Vec<u8> {
    chunk("RIFF", &[&b"WAVE"[..], &chunk("fmt ", &[0; 16]), &chunk("data", &[1; 101]), &chunks.concat()].concat())
}

fn info(artist: &[u8], title: &[u8]) -> Vec<u8> {
    chunk("LIST", &[&b"INFO"[..], &chunk("IART", artist), &chunk("INAM", title)].concat())
}

fn comments(fields: &[&str]) -> Vec<u8> {
    let body: Vec<_> = fields.iter().flat_map(|field| [&le(field.len()), field.as_bytes()].concat()).collect();
    [&le(0)[..], &le(fields.len()), &body].concat()
}

fn flac(fields: &[&str], pictures: &[(usize, &[u8])]) -> Vec<u8> {
    let block = |kind: u8, body: &[u8]| [&[kind], &be(body.len())[1..], body].concat();
    let mut file = [&b"fLaC"[..], &block(0, &[0; 34]), &block(4, &comments(fields))].concat();
    for (kind, data) in pictures {
        file.extend(block(6, &[&be(*kind)[..], &be(9), b"image/gif", &[0; 20], &be(data.len()), data].concat()));
    }
    [file, block(0x81, &[0; 4])].concat()
}

/// Each packet starts a page. Checksums are left out.
fn ogg(packets: &[&[u8]]) -> Vec<u8> {
    let page = |packet: &[u8]| {
        let mut table = vec![255; packet.len() / 255];
        table.extend((packet.len() < 255 * 16).then_some((packet.len() % 255) as u8));
        [&padded(b"OggS", 26)[..], &[table.len() as u8], &table, packet].concat()
    };
    packets.iter().flat_map(|packet| packet.chunks(255 * 16)).flat_map(page).collect()
}

fn atom(id: &[u8], body: &[u8]) -> Vec<u8> {
    [&be(body.len() + 8), id, body].concat()
}

fn mp4_data(kind: usize, value: &[u8]) -> Vec<u8> {
    atom(b"data", &[&be(kind), &[0; 4], value].concat())
}

fn mp4(items: &[Vec<u8>]) -> Vec<u8> {
    let meta = atom(b"meta", &[&[0; 4][..], &atom(b"ilst", &items.concat())].concat());
    [atom(b"ftyp", b"M4A \0\0\0\0"), atom(b"mdat", &[0; 64]), atom(b"moov", &atom(b"udta", &meta))].concat()
}
