//! Reads song titles from ID3 tags and from `#EXTINF`.

use std::io::Cursor;

use autoradio_icy::charset;
use autoradio_text::Title;
use id3::{Tag, TagLike};

use super::attributes::attribute;

/// Only this much of a tag is parsed. ID3 frames may be compressed, so the limit also bounds their expanded size.
const PARSED_BYTES_MAX: usize = 32 * 1024;
const HEADER_BYTES: usize = 10;
const HAS_FOOTER: u8 = 0x10;

/// The length of the ID3v2 tag at the start of `data`, if there is a complete one.
pub(super) fn tag_length(data: &[u8]) -> Option<usize> {
    let [b'I', b'D', b'3', 2..=4, 0, flags, size @ ..] = *data.first_chunk::<HEADER_BYTES>()? else { return None };
    let body = size.iter().try_fold(0, |sum, &byte| (byte < 0x80).then_some(sum << 7 | usize::from(byte)))?;
    let length = HEADER_BYTES + body + if flags & HAS_FOOTER == 0 { 0 } else { HEADER_BYTES };
    (length <= data.len()).then_some(length)
}

/// The title in an ID3v2 tag: `TPE1` and `TIT2`, with the URL in `WXXX`. `None` if the tag names no song.
pub(super) fn of_id3(tag: &[u8], charset: Option<&str>) -> Option<Title> {
    let start = tag.get(..tag_length(tag)?.min(PARSED_BYTES_MAX))?;
    let tag = id3::partial_tag_ok(Tag::read_from2(Cursor::new(start))).ok()?;
    let url = tag.extended_links().next().map_or("", |link| &link.link);
    let [artist, song] = [tag.artist(), tag.title()].map(|text| repair(text.unwrap_or_default(), start, charset));
    combine(&artist, &song, url)
}

/// The title after the comma of `#EXTINF`. It is either plain text or `title="…",artist="…"`.
pub(super) fn of_extinf(text: &str) -> Option<Title> {
    let [artist, song] = ["artist", "title"].map(|name| attribute(text, name));
    match text.trim() {
        // Some packagers write this placeholder for every segment.
        "no desc" => None,
        plain if artist.or(song).is_none() => combine("", plain, ""),
        _ => combine(artist.unwrap_or_default(), song.unwrap_or_default(), ""),
    }
}

fn combine(artist: &str, song: &str, url: &str) -> Option<Title> {
    let parts: Vec<_> = [artist.trim(), song.trim()].into_iter().filter(|part| !part.is_empty()).collect();
    Some(Title::new(&parts.join(" - "), url)).filter(|title| !title.text().is_empty())
}

/// Joins the values of a text frame of `tag`. Many programs declare any charset as Latin-1, so such a frame is read as
/// UTF-8 if it is valid, else in the mount's `charset`.
fn repair(text: &str, tag: &[u8], charset: Option<&str>) -> String {
    let bytes: Option<Vec<u8>> = text.chars().map(|char| u8::try_from(char).ok()).collect();
    // The id3 crate does not report a frame's encoding. Only a Latin-1 frame has exactly these bytes.
    let is_latin_1 = |bytes: &[u8]| tag.windows(bytes.len()).any(|window| window == bytes);
    let repaired = bytes.and_then(|bytes| match String::from_utf8(bytes) {
        Ok(text) => Some(text),
        Err(error) if charset.is_some() && is_latin_1(error.as_bytes()) => {
            Some(charset::decode(error.as_bytes(), charset))
        }
        Err(_) => None,
    });
    repaired.as_deref().unwrap_or(text).trim_matches('\0').replace('\0', ", ")
}
