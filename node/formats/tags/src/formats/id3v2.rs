//! Reads ID3v2.2, 2.3 and 2.4. It skips the frames that it does not need, so their damage has no effect.

use std::io::{Cursor, Read};

use flate2::read::ZlibDecoder;

use crate::{
    Cover,
    fields::{Field, ITEM_BYTES_MAX, RawTag},
    source::{Source, big_endian, split_at_nul},
};

const HEADER_BYTES: u64 = 10;
const FRAMES_MAX: usize = 2_048;
/// How much is read of a tag whose frames cannot be skipped, because it is unsynchronized as a whole.
const UNSYNCHRONIZED_BYTES_MAX: u64 = Cover::BYTES_MAX as u64 + (1 << 20);
/// A compressed picture may grow by this factor. Image files hardly shrink.
const PICTURE_GROWTH_MAX: u64 = 4;

const UNSYNCHRONIZED: u8 = 0x80;
const HAS_EXTENDED_HEADER: u8 = 0x40;
const HAS_FOOTER: u8 = 0x10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    V2,
    V3,
    V4,
}

#[derive(Clone, Copy)]
struct Header {
    version: Version,
    flags: u8,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Text(Field),
    NamedText,
    NamedUrl,
    Picture,
}

impl Content {
    fn of(id: &[u8]) -> Option<Self> {
        // Some taggers write the short ids of version 2.2 into later versions.
        Some(Self::Text(match id.strip_suffix(b"\0").unwrap_or(id).trim_ascii_end() {
            b"TPE1" | b"TP1" => Field::Artist,
            b"TPE2" | b"TP2" => Field::AlbumArtist,
            b"TIT2" | b"TT2" => Field::Title,
            b"TALB" | b"TAL" => Field::Album,
            b"TPUB" | b"TPB" => Field::PUBLISHER,
            b"TSRC" | b"TRC" => Field::Isrc,
            b"TCON" | b"TCO" => Field::Genre,
            b"TDRC" | b"TDRL" | b"TYER" | b"TYE" => Field::Date,
            b"TRCK" | b"TRK" => Field::TrackNumber,
            b"TCOM" | b"TCM" => Field::Composer,
            b"TXXX" | b"TXX" => return Some(Self::NamedText),
            b"WXXX" | b"WXX" => return Some(Self::NamedUrl),
            b"APIC" | b"PIC" => return Some(Self::Picture),
            _ => return None,
        }))
    }
}

/// Returns the tag that begins at `offset`, and the offset after it.
pub(crate) fn read(source: &mut Source<'_>, offset: u64) -> Option<(RawTag, u64)> {
    let [b'I', b'D', b'3', version, _, flags, size @ ..] = source.array::<10>(offset)? else { return None };
    let version = match version {
        2 => Version::V2,
        3 => Version::V3,
        4 => Version::V4,
        _ => return None,
    };
    let (header, start, size) = (Header { version, flags }, offset + HEADER_BYTES, synchsafe(&size));
    let tag = if flags & UNSYNCHRONIZED != 0 && version != Version::V4 {
        let data = resynchronize(source.bytes(start, size.min(UNSYNCHRONIZED_BYTES_MAX)));
        let end = data.len() as u64;
        read_frames(&mut Source::new(&mut Cursor::new(data)).ok()?, header, 0, end)
    } else {
        read_frames(source, header, start, start + size)
    };
    let footer_bytes = if version == Version::V4 && flags & HAS_FOOTER != 0 { HEADER_BYTES } else { 0 };
    Some((tag, start + size + footer_bytes))
}

/// Returns a tag whose footer ends at `end`, and the offset at which any earlier tag ends.
pub(super) fn read_appended(source: &mut Source<'_>, end: u64) -> (Option<RawTag>, u64) {
    if let Some([b'3', b'D', b'I', _, _, _, size @ ..]) = source.array::<10>(end.saturating_sub(HEADER_BYTES))
        && let Some(start) = end.checked_sub(synchsafe(&size) + 2 * HEADER_BYTES)
        && let Some((tag, _)) = read(source, start)
    {
        return (Some(tag), start);
    }
    (None, end)
}

fn read_frames(source: &mut Source<'_>, header: Header, mut offset: u64, end: u64) -> RawTag {
    let mut tag = RawTag::default();
    if header.flags & HAS_EXTENDED_HEADER != 0 {
        let size = source.bytes(offset, 4);
        offset += match header.version {
            // Some taggers set the flag without writing the header.
            _ if is_frame_id(&size) => 0,
            Version::V2 | Version::V3 => 4 + big_endian(&size),
            Version::V4 => synchsafe(&size),
        };
    }
    let (id_bytes, header_bytes) = if header.version == Version::V2 { (3, 6) } else { (4, HEADER_BYTES) };
    for _ in 0..FRAMES_MAX {
        let (frame, start) = (source.bytes(offset, header_bytes), offset + header_bytes);
        if start > end || (frame.len() as u64) < header_bytes || !is_frame_id(&frame[..id_bytes]) {
            break;
        }
        let size = match header.version {
            Version::V2 | Version::V3 => big_endian(&frame[id_bytes..2 * id_bytes]),
            Version::V4 => v4_frame_size(source, &frame[4..8], start, end),
        };
        offset = start + size;
        if offset > end {
            break;
        }
        let Some(content) = Content::of(&frame[..id_bytes]) else { continue };
        let (stored, limit) = match content {
            Content::Picture => (source.picture(start, size), size * PICTURE_GROWTH_MAX),
            _ => (Some(source.bytes(start, size.min(ITEM_BYTES_MAX))), ITEM_BYTES_MAX),
        };
        let flags = frame.get(9).copied().unwrap_or_default();
        if let Some(body) = stored.and_then(|stored| unpack(stored, header, flags, limit)) {
            add_frame(&mut tag, content, &body, header.version);
        }
    }
    tag
}

fn is_frame_id(id: &[u8]) -> bool {
    id.first_chunk::<3>().is_some_and(|id| id.iter().all(u8::is_ascii_alphanumeric))
}

/// Version 2.4 has seven bits in each byte of a size, but old iTunes wrote eight. The next frame shows which is meant.
fn v4_frame_size(source: &mut Source<'_>, size: &[u8], start: u64, end: u64) -> u64 {
    let (standard, plain) = (synchsafe(size), big_endian(size));
    let mut is_boundary = |offset: u64| {
        let next = source.bytes(offset, HEADER_BYTES.min(end.saturating_sub(offset)));
        let is_upper_case = next.iter().take(4).all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
        offset <= end && (is_upper_case || next.iter().all(|byte| *byte == 0))
    };
    let is_plain =
        !size.is_ascii() || (standard != plain && !is_boundary(start + standard) && is_boundary(start + plain));
    if is_plain { plain } else { standard }
}

/// Undoes what a frame's flags describe. `None` if the frame is encrypted or damaged.
fn unpack(mut body: Vec<u8>, header: Header, flags: u8, inflated_bytes_max: u64) -> Option<Vec<u8>> {
    let has = |bit: u8| flags & bit != 0;
    let (is_compressed, is_encrypted, has_group, has_length) = match header.version {
        Version::V2 | Version::V3 => (has(0x80), has(0x40), has(0x20), has(0x80)),
        Version::V4 => (has(0x08), has(0x04), has(0x40), has(0x01)),
    };
    if header.version == Version::V4 && (has(0x02) || header.flags & UNSYNCHRONIZED != 0) {
        body = resynchronize(body);
    }
    let prefix_bytes = usize::from(has_group) + 4 * usize::from(has_length);
    if is_encrypted || prefix_bytes > body.len() {
        return None;
    }
    body.drain(..prefix_bytes);
    if !is_compressed {
        return Some(body);
    }
    let (mut inflated, limit) = (Vec::new(), inflated_bytes_max.min(Cover::BYTES_MAX as u64));
    ZlibDecoder::new(&body[..]).take(limit).read_to_end(&mut inflated).ok()?;
    ((inflated.len() as u64) < limit).then_some(inflated)
}

fn add_frame(tag: &mut RawTag, content: Content, body: &[u8], version: Version) {
    let Some((encoding, body)) = body.split_first() else { return };
    let is_utf_16 = matches!(encoding, 1 | 2);
    let split = if is_utf_16 { split_at_wide_nul } else { split_at_nul };
    let (field, text) = match content {
        Content::Text(field) => (Some(field), body),
        Content::NamedText => {
            let (name, text) = split(body);
            let name = if is_utf_16 { utf_16(name, *encoding == 2).into_bytes() } else { name.to_vec() };
            (Field::by_name(&name), text)
        }
        Content::NamedUrl => {
            // The frame's encoding applies only to the name.
            tag.url.get_or_insert_with(|| split_at_nul(split(body).1).0.to_vec());
            return;
        }
        Content::Picture => {
            let after_label = if version == Version::V2 { body.get(3..) } else { Some(split_at_nul(body).1) };
            if let Some((picture_type, described)) = after_label.and_then(<[u8]>::split_first) {
                tag.add_picture(*picture_type, split(described).1);
            }
            return;
        }
    };
    match field {
        Some(field) if is_utf_16 => tag.add_text(field, &utf_16(text, *encoding == 2)),
        Some(field) if *encoding == 3 => tag.add_utf_8(field, text),
        Some(field) if *encoding == 0 => tag.add_legacy(field, text),
        _ => {}
    }
}

fn split_at_wide_nul(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.as_chunks().0.iter().position(|unit| *unit == [0, 0]) {
        Some(index) => (&bytes[..2 * index], &bytes[2 * index + 2..]),
        None => (bytes, &[]),
    }
}

/// Each value may have its own byte order mark, or none. An odd last byte is ignored.
fn utf_16(bytes: &[u8], mut is_big_endian: bool) -> String {
    let mut units = Vec::new();
    for unit in bytes.as_chunks().0 {
        match *unit {
            [0xfe, 0xff] => is_big_endian = true,
            [0xff, 0xfe] => is_big_endian = false,
            unit if is_big_endian => units.push(u16::from_be_bytes(unit)),
            unit => units.push(u16::from_le_bytes(unit)),
        }
    }
    String::from_utf16_lossy(&units)
}

fn synchsafe(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |sum, byte| (sum << 7) | u64::from(byte & 0x7f))
}

/// Removes the zero byte that unsynchronization puts after 0xff.
fn resynchronize(mut data: Vec<u8>) -> Vec<u8> {
    let mut previous = 0;
    data.retain(|byte| (std::mem::replace(&mut previous, *byte), *byte) != (0xff, 0));
    data
}
