//! Reads the tags in the chunks of WAV and AIFF files.

use super::id3v2;
use crate::{
    fields::{Field, ITEM_BYTES_MAX, RawTag},
    source::{Source, big_endian, little_endian, split_at_nul},
};

const CHUNKS_MAX: usize = 1_024;
const ID3_CHUNKS_MAX: usize = 4;

struct Chunk {
    id: [u8; 4],
    start: u64,
    size: u64,
}

/// Returns the tags of the file that begins at `start`, in the order ID3v2, cart chunk, plain text chunks.
pub(super) fn read(source: &mut Source<'_>, start: u64) -> Vec<RawTag> {
    let number = if source.bytes(start, 4) == b"FORM" { big_endian } else { little_endian };
    let (mut tags, mut cart, mut texts) = (Vec::new(), RawTag::default(), RawTag::default());
    // The size in the file's header is ignored, because taggers append chunks without updating it.
    for chunk in list(source, start + 12, source.len(), number) {
        match &chunk.id {
            b"id3 " | b"ID3 " if tags.len() < ID3_CHUNKS_MAX => {
                tags.extend(id3v2::read(source, chunk.start).map(|(tag, _)| tag));
            }
            b"cart" => read_cart(source, &chunk, &mut cart),
            b"LIST" if source.bytes(chunk.start, 4) == b"INFO" => {
                for item in list(source, chunk.start + 4, chunk.start + chunk.size, number) {
                    read_text(source, &item, &mut texts);
                }
            }
            _ => read_text(source, &chunk, &mut texts),
        }
    }
    tags.extend([cart, texts]);
    tags
}

fn list(source: &mut Source<'_>, mut offset: u64, end: u64, number: fn(&[u8]) -> u64) -> Vec<Chunk> {
    let (mut chunks, mut long_data_size) = (Vec::new(), None);
    while chunks.len() < CHUNKS_MAX
        && offset < end
        && let Some([a, b, c, d, size @ ..]) = source.array::<8>(offset)
    {
        let (id, start, mut size) = ([a, b, c, d], offset + 8, number(&size));
        match &id {
            // RF64 states the size of the samples here.
            b"ds64" => long_data_size = Some(number(&source.bytes(start + 8, 8))),
            b"data" => size = long_data_size.unwrap_or(size),
            _ => {}
        }
        size = size.min(end.saturating_sub(start));
        offset = start + size;
        // Some programs omit the byte that pads a chunk to an even size.
        if size % 2 == 1 && !source.array::<1>(offset).is_some_and(|[byte]| byte.is_ascii_alphabetic()) {
            offset += 1;
        }
        chunks.push(Chunk { id, start, size });
    }
    chunks
}

fn read_text(source: &mut Source<'_>, chunk: &Chunk, tag: &mut RawTag) {
    let field = match &chunk.id {
        b"IART" | b"AUTH" => Field::Artist,
        b"INAM" | b"NAME" => Field::Title,
        b"IPRD" => Field::Album,
        b"IGNR" => Field::Genre,
        b"ICRD" => Field::Date,
        b"ITRK" | b"IPRT" => Field::TrackNumber,
        b"IMUS" => Field::Composer,
        // This id means "source", but some programs store the recording code under it.
        b"ISRC" => Field::Isrc,
        _ => return,
    };
    tag.add_legacy(field, split_at_nul(&source.bytes(chunk.start, chunk.size.min(ITEM_BYTES_MAX))).0);
}

/// The cart chunk (AES46) starts with a version of 4 bytes, and a title and an artist of 64 bytes each.
fn read_cart(source: &mut Source<'_>, chunk: &Chunk, tag: &mut RawTag) {
    if let Some(data) = source.array::<132>(chunk.start).filter(|data| data.len() as u64 <= chunk.size) {
        tag.add_padded(Field::Title, &data[4..68]);
        tag.add_padded(Field::Artist, &data[68..]);
    }
}
