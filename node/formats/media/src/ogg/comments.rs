//! Reads and writes Vorbis comments (Vorbis I §5.2.1), which hold the title in Vorbis, Opus, Speex and FLAC.

use std::borrow::Cow;

use autoradio_text::{Tags, Title, sanitize::is_unsafe};

use crate::text::on_one_line;

const VENDOR: &str = "autoradio";
const ARTIST: &str = "artist";
const TITLE: &str = "title";

/// Returns `ARTIST - TITLE`, or whichever of the two is set, with the recording's tags.
pub(crate) fn title_of(comments: &[u8]) -> Option<Title> {
    let last = |name| values(comments, name).last().map(|value| on_one_line(&value)).unwrap_or_default();
    let (artist, title) = (last(ARTIST), last(TITLE));
    let dash = if artist.is_empty() || title.is_empty() { "" } else { " - " };
    let text = Some(Title::new(&format!("{artist}{dash}{title}"), "")).filter(|text| !text.is_empty())?;
    let label = Tags::LABEL_NAMES.into_iter().map(last).find(|label| !label.is_empty()).unwrap_or_default();
    let (album, isrc) = (last("album"), last("isrc"));
    Some(text.with_tags(Tags { artist: &artist, title: &title, album: &album, label: &label, isrc: &isrc }))
}

/// Whether the artist or title is unsafe to send to players: it is too long, or contains control or bidirectional
/// characters.
pub(super) fn has_unsafe_title(comments: &[u8]) -> bool {
    let mut all = values(comments, ARTIST).chain(values(comments, TITLE));
    all.any(|value| value.len() > Title::MAX_BYTES || value.contains(is_unsafe))
}

/// The values of the fields that are called `name`.
fn values<'a>(mut comments: &'a [u8], name: &'static str) -> impl Iterator<Item = Cow<'a, str>> {
    let after_vendor = take_string(&mut comments).and_then(|_| comments.split_first_chunk());
    let (count, mut fields) = after_vendor.map_or((0, &[][..]), |(count, fields)| (u32::from_le_bytes(*count), fields));
    // If the count is too large, iteration stops at the end of the data.
    (0..count).map_while(move |_| take_string(&mut fields)).filter_map(move |field| {
        let (start, value) = field.split_at_checked(name.len())?;
        let value = value.strip_prefix(b"=").filter(|_| start.eq_ignore_ascii_case(name.as_bytes()))?;
        Some(String::from_utf8_lossy(value))
    })
}

/// Builds a comment block that holds only this title.
pub(super) fn with_title(title: &Title) -> Vec<u8> {
    let string = |text: &str| [&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat();
    [string(VENDOR), 1u32.to_le_bytes().into(), string(&format!("TITLE={}", title.text()))].concat()
}

/// Consumes a length-prefixed string.
fn take_string<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (len, after) = rest.split_first_chunk()?;
    let (text, after) = after.split_at_checked(usize::try_from(u32::from_le_bytes(*len)).ok()?)?;
    *rest = after;
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_read_in_any_case_and_by_their_whole_name() {
        let string = |text: &str| [&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat();
        let fields = ["Artist=A", "TITLE=T", "album=B", "ALBUMARTIST=X", "ORGANIZATION=L", "isrc=US-RC1-76-07839"];
        let comments = [string("vendor"), 6u32.to_le_bytes().into(), fields.map(string).concat()].concat();
        let expected = Tags { artist: "A", title: "T", album: "B", label: "L", isrc: "USRC17607839" };
        assert_eq!(title_of(&comments).unwrap().tags(), expected);
    }
}
