//! Reads APEv1 and APEv2 tags.

use lofty::picture::PictureType;

use crate::{
    fields::{Field, ITEM_BYTES_MAX, RawTag},
    source::{Source, little_endian, split_at_nul},
};

const FOOTER_BYTES: usize = 32;
const ITEMS_MAX: u64 = 1_024;
/// An item starts with its size, its flags, and a name of up to 255 bytes with a terminator.
const ITEM_HEADER_BYTES_MAX: u64 = 8 + 256;

/// Reads the tag that ends at `end`, up to its first damaged item.
pub(super) fn read(source: &mut Source<'_>, end: u64) -> Option<RawTag> {
    let items_end = end.checked_sub(FOOTER_BYTES as u64)?;
    let footer = source.array::<FOOTER_BYTES>(items_end).filter(|footer| footer.starts_with(b"APETAGEX"))?;
    let mut offset = end.checked_sub(little_endian(&footer[12..16]))?;
    // Some taggers count the header in the size.
    if source.bytes(offset, 8) == b"APETAGEX" {
        offset += FOOTER_BYTES as u64;
    }
    let mut tag = RawTag::default();
    for _ in 0..little_endian(&footer[16..20]).min(ITEMS_MAX) {
        let header = source.bytes(offset, ITEM_HEADER_BYTES_MAX);
        let Some((numbers, rest)) = header.split_at_checked(8) else { break };
        let (name, size) = (split_at_nul(rest).0, little_endian(&numbers[..4]));
        let start = offset + 8 + name.len() as u64 + 1;
        offset = start + size;
        if offset > items_end {
            break;
        }
        if let Some(field) = Field::by_name(name) {
            tag.add_utf_8(field, &source.bytes(start, size.min(ITEM_BYTES_MAX)));
        } else if let Some(picture_type) = picture_type(name)
            && let Some(item) = source.picture(start, size)
        {
            // A file name precedes the picture.
            tag.add_picture(picture_type, split_at_nul(&item).1);
        }
    }
    Some(tag)
}

fn picture_type(name: &[u8]) -> Option<u8> {
    let has_name = |kind: PictureType| kind.as_ape_key().is_some_and(|key| key.as_bytes().eq_ignore_ascii_case(name));
    (0..=20).find(|number| has_name(PictureType::from_u8(*number)))
}
