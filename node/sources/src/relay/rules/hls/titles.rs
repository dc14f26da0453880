//! Reads song titles from ID3 tags and from `#EXTINF`.

use autoradio_tags::StreamTag;
use autoradio_text::Title;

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
    let StreamTag { artist, title, url } = StreamTag::read(start, charset)?;
    combine(&repair(artist), &repair(title), &url)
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

/// Restores UTF-8 that a packager has read as Latin-1 and encoded again.
fn repair(text: String) -> String {
    let bytes: Option<Vec<u8>> = text.chars().map(|char| u8::try_from(char).ok()).collect();
    bytes.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or(text)
}
