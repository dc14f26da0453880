//! Reads ID3v1, the last 128 bytes of a file.

use crate::{
    fields::{Field, RawTag},
    source::Source,
};

const TAG_BYTES: usize = 128;

/// Returns the tag, and the offset at which any earlier tag ends.
pub(super) fn read(source: &mut Source<'_>) -> (Option<RawTag>, u64) {
    let start = source.len().saturating_sub(TAG_BYTES as u64);
    let is_in_ape_header = start >= 3 && source.bytes(start - 3, 8) == b"APETAGEX";
    let Some(data) = source.array::<TAG_BYTES>(start).filter(|data| data.starts_with(b"TAG") && !is_in_ape_header)
    else {
        return (None, source.len());
    };
    let mut tag = RawTag::default();
    tag.add_padded(Field::Title, &data[3..33]);
    tag.add_padded(Field::Artist, &data[33..63]);
    tag.add_padded(Field::Album, &data[63..93]);
    tag.add_padded(Field::Date, &data[93..97]);
    if data[125] == 0 {
        tag.add_text(Field::TrackNumber, &data[126].to_string());
    }
    // Genre 0 is Blues, but a blank tag has it too.
    if data[127] != 0 || data[3..93].iter().any(|byte| *byte > b' ') {
        tag.add_text(Field::Genre, &data[127].to_string());
    }
    (Some(tag), lyrics_start(source, start).unwrap_or(start))
}

/// The start of a Lyrics3v2 block that ends at `end`.
fn lyrics_start(source: &mut Source<'_>, end: u64) -> Option<u64> {
    let footer_start = end.checked_sub(15)?;
    let footer = source.array::<15>(footer_start)?;
    let size = std::str::from_utf8(footer.strip_suffix(b"LYRICS200")?).ok()?.parse().ok()?;
    footer_start.checked_sub(size)
}
