//! Reads tags from ffmpeg's metadata format. This module does no IO.

use std::collections::BTreeMap;

use autoradio_machine::library::TrackTags;
use autoradio_text::{Tags, Title};

/// The ffmpeg options that print the tags of the file and of its first audio stream. Ogg has only the latter.
pub const OPTIONS: &str = "-map_metadata 0 -map_metadata 0:s:a:0 -map_chapters -1 -f ffmetadata";

/// The fields, by their lower-case names. A backslash escapes the next character, also a line break.
fn fields(text: &str) -> BTreeMap<String, String> {
    let (mut fields, mut name, mut word, mut chars) = (BTreeMap::new(), None, String::new(), text.chars());
    while let Some(c) = chars.next() {
        match c {
            '\\' => word.extend(chars.next()),
            '=' if name.is_none() => name = Some(std::mem::take(&mut word).to_lowercase()),
            '\n' => fields.extend(name.take().zip(Some(std::mem::take(&mut word)))),
            c => word.push(c),
        }
    }
    fields
}

/// Parses ffmpeg's output, and cleans the tags. If there is no title, it is taken from the file's name, together with
/// a missing artist: `Artist - Title`.
#[must_use]
pub fn parse(output: &[u8], file_name: &str) -> TrackTags {
    let fields = fields(&String::from_utf8_lossy(output));
    let first = |names: &[&str]| {
        let mut values = names.iter().filter_map(|name| fields.get(*name)).map(|value| value.trim());
        values.find(|value| !value.is_empty()).unwrap_or_default()
    };
    let (artist, title) = (first(&["artist", "album_artist"]), first(&["title"]));
    // ffmpeg does not translate the name of ID3's frame for the ISRC.
    let (label, isrc) = (first(&Tags::LABEL_NAMES), first(&["isrc", "tsrc"]));
    let stem = file_name.rsplit_once('.').map_or(file_name, |(stem, _)| stem);
    let text = Title::from(if title.is_empty() { stem } else { title });
    let tags = TrackTags::of(&text.with_tags(Tags { artist, title, album: first(&["album"]), label, isrc }));
    // The parts that were taken from the text are not truncated yet.
    TrackTags::of(&tags.to_title(""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(fields: &str, name: &str) -> [String; 5] {
        parse(format!(";FFMETADATA1\n{fields}encoder=Lavf\n").as_bytes(), name).all().map(String::from)
    }

    #[test]
    fn names_of_all_formats_are_understood() {
        let id3 = "artist=Ann\ntitle=One\nalbum=First\npublisher=Acme\nTSRC=US-RC1-76-07839\n";
        let vorbis = "ARTIST=Ann\nTITLE=One\nALBUM=First\nLABEL=Acme\nISRC=USRC17607839\n";
        for fields in [id3, vorbis] {
            assert_eq!(parsed(fields, "x.mp3"), ["Ann", "One", "First", "Acme", "USRC17607839"]);
        }
    }

    #[test]
    fn escaped_text_cannot_add_a_field() {
        let fields = "artist=A\\=B\\;C\\\\\ntitle=T\nlyrics=la\\\nalbum\\=Wrong\n";
        assert_eq!(parsed(fields, "x.mp3"), ["A=B;C\\", "T", "", "", ""]);
    }

    #[test]
    fn file_name_stands_in_for_missing_tags() {
        assert_eq!(parsed("", "Ann - One.two.mp3")[..2], ["Ann", "One.two"]);
        assert_eq!(parsed("artist=Bob\n", "Ann.mp3")[..2], ["Bob", "Ann"]);
        assert_eq!(parsed("title= \n", "night")[..2], ["", "night"]);
    }

    #[test]
    fn long_tags_and_names_are_truncated() {
        let long = "é".repeat(400);
        for tags in [parsed(&format!("artist={long}\ntitle={long}\n"), "x"), parsed("", &format!("{long}.mp3"))] {
            assert!(tags.iter().all(|tag| tag.len() <= Tags::MAX_BYTES) && !tags[1].is_empty(), "{tags:?}");
        }
    }
}
