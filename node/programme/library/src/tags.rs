//! Turns what a file says into a track's tags. This module does no IO.

use autoradio_machine::library::TrackTags;
use autoradio_tags::FileTags;
use autoradio_text::Tags;

/// The ffmpeg options that print the tags of the file and of its first audio stream. Ogg has only the latter.
pub const OPTIONS: &str = "-map_metadata 0 -map_metadata 0:s:a:0 -map_chapters -1 -f ffmetadata";

/// Parses ffmpeg's output for [`OPTIONS`].
#[must_use]
pub fn parse(output: &[u8], path: &str) -> TrackTags {
    of_file(autoradio_tags::from_ffmetadata(output), path)
}

/// Values that the tags lack are taken from the file's path.
pub(crate) fn of_file(tags: FileTags, path: &str) -> TrackTags {
    let FileTags { artists, title, album, label, isrc, genre, year, track_number, composer, cover: _ } =
        autoradio_tags::complete(tags, path);
    let valid = |number: Option<u16>| number.map(u32::from).filter(|number| TrackTags::NUMBERS.contains(number));
    TrackTags {
        artist: Tags::clean_text(&artists.join("; ")),
        title,
        album,
        label,
        isrc,
        genre,
        year: valid(year),
        track_number: valid(track_number),
        composer,
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::Track;

    use super::*;

    #[test]
    fn tags_of_any_size_make_a_valid_track() {
        let artists = (0..16).map(|number| format!("{number}{}", "é".repeat(100))).collect();
        let tags = of_file(FileTags { artists, year: Some(u16::MAX), ..FileTags::default() }, &"n".repeat(1_000));
        assert!(tags.artist.starts_with("0é") && tags.artist.contains("; 1é") && tags.year.is_none());
        Track { paths: vec!["a".into()], tags, ..Track::default() }.check().unwrap();
    }
}
