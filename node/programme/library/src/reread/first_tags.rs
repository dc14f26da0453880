//! Finds the tags that people have edited in a track from release 1.0.0, which did not record that. This module reads
//! the tags exactly as that release did, faults included, and compares. It does no IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::library::{Tag, Track, TrackTags};
use autoradio_text::{Tags, Title};

/// The tags that differ from those that the upload gave the track. `metadata` is ffmpeg's output for its file. A title
/// that came from a file name counts as edited if the track no longer has that name.
pub(super) fn edited(track: &Track, metadata: &[u8]) -> BTreeSet<Tag> {
    let differences = |path: &String| {
        let first = parse(metadata, path.rsplit('/').next().unwrap_or_default());
        BTreeSet::from_iter(track.tags.differences(&first))
    };
    track.paths.iter().map(differences).min_by_key(BTreeSet::len).unwrap_or_default()
}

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
fn parse(output: &[u8], file_name: &str) -> TrackTags {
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

    fn edits(paths: &[&str], metadata: &[u8], artist: &str, title: &str) -> Vec<Tag> {
        let tags = TrackTags { artist: artist.into(), title: title.into(), ..TrackTags::default() };
        let track = Track { paths: paths.iter().map(|path| (*path).into()).collect(), tags, ..Track::default() };
        edited(&track, metadata).into_iter().collect()
    }

    #[test]
    fn faults_of_the_first_reading_are_no_edits() {
        assert_eq!(edits(&["Best/x.mp3", "a/01 - Morning.mp3"], b"", "01", "Morning"), []);
        assert_eq!(edits(&["x.mp3"], b"artist=Bj\xf6rk\ntitle=A\\=B\n", "Bj\u{fffd}rk", "A=B"), []);
    }

    #[test]
    fn corrections_and_removed_tags_are_edits() {
        assert_eq!(edits(&["01 - Morning.mp3"], b"", "Ada", "Morning"), [Tag::Artist]);
        assert_eq!(edits(&["x.mp3"], b"artist=A\ntitle=T\nalbum=L\n", "A", "T"), [Tag::Album]);
    }
}
