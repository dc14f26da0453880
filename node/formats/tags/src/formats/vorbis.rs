//! Reads Vorbis comments, and the metadata blocks of FLAC.

use autoradio_text::base64;

use crate::{
    fields::{Field, ITEM_BYTES_MAX, RawTag},
    source::{Source, big_endian, little_endian},
};

const COMMENTS_MAX: u64 = 2_048;
const BLOCKS_MAX: usize = 256;
const COMMENT_BLOCKS_MAX: usize = 4;
/// Longer than each name that is read.
const NAME_BYTES_MAX: u64 = 32;

const COMMENT_BLOCK: u8 = 4;
const PICTURE_BLOCK: u8 = 6;
const LAST_BLOCK: u8 = 0x80;

/// Reads the FLAC stream that begins at `start`, up to its first damaged block.
pub(super) fn read_flac(source: &mut Source<'_>, start: u64) -> Vec<RawTag> {
    let (mut tags, mut pictures, mut offset) = (Vec::new(), RawTag::default(), start + 4);
    for _ in 0..BLOCKS_MAX {
        let Some([kind, size @ ..]) = source.array::<4>(offset) else { break };
        let (body, size) = (offset + 4, big_endian(&size));
        offset = body + size;
        match kind & !LAST_BLOCK {
            COMMENT_BLOCK if tags.len() < COMMENT_BLOCKS_MAX => {
                // Some taggers state too small a size for this block.
                let (tag, end) = read_comments(source, body);
                tags.push(tag);
                offset = offset.max(end);
            }
            PICTURE_BLOCK => add_picture(&mut pictures, &source.picture(body, size).unwrap_or_default()),
            _ => {}
        }
        if kind & LAST_BLOCK != 0 {
            break;
        }
    }
    tags.push(pictures);
    tags
}

/// Returns the comments that begin at `start`, and the offset after the last intact one.
pub(super) fn read_comments(source: &mut Source<'_>, start: u64) -> (RawTag, u64) {
    let mut tag = RawTag::default();
    let count_offset = start + 4 + little_endian(&source.bytes(start, 4));
    let Some(count) = source.array::<4>(count_offset) else { return (tag, start) };
    let mut offset = count_offset + 4;
    for _ in 0..little_endian(&count).min(COMMENTS_MAX) {
        let head = source.bytes(offset, 4 + NAME_BYTES_MAX);
        let Some((size, text)) = head.split_at_checked(4) else { break };
        let (text_start, end) = (offset + 4, offset + 4 + little_endian(size));
        if end > source.len() {
            break;
        }
        offset = end;
        let Some(name) = text.iter().position(|byte| *byte == b'=').map(|at| &text[..at]) else { continue };
        let value = text_start + name.len() as u64 + 1;
        let Some(size) = end.checked_sub(value) else { continue };
        let mut decoded = || base64::decode(&source.picture(value, size)?);
        if name.eq_ignore_ascii_case(b"METADATA_BLOCK_PICTURE") {
            add_picture(&mut tag, &decoded().unwrap_or_default());
        } else if name.eq_ignore_ascii_case(b"COVERART") {
            tag.add_picture(0, &decoded().unwrap_or_default());
        } else if let Some(field) = Field::by_name(name) {
            tag.add_utf_8(field, &source.bytes(value, size.min(ITEM_BYTES_MAX)));
        }
    }
    (tag, offset)
}

/// A picture block has a type, a label, a description, 16 bytes of dimensions, and the data.
fn add_picture(tag: &mut RawTag, block: &[u8]) {
    if let Some(([0, 0, 0, picture_type], rest)) = block.split_first_chunk()
        && let Some((_label, rest)) = split_sized(rest)
        && let Some((_description, rest)) = split_sized(rest)
        && let Some((data, _)) = rest.get(16..).and_then(split_sized)
    {
        tag.add_picture(*picture_type, data);
    }
}

fn split_sized(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (size, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(usize::try_from(u32::from_be_bytes(*size)).ok()?)
}
