//! A track's entry in the library.

use std::{cmp::Ordering, fmt, str::FromStr};

use autoradio_text::{InvalidValue, Tags, Title, invalid};
use serde::{Deserialize, Serialize};

use crate::MountName;

/// Identifies a track. It is derived from the track's content and mount, so a duplicate has the same id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TrackId(#[serde(with = "crate::hex_serde")] pub u64);

impl fmt::Display for TrackId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for TrackId {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let is_id = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let id = u64::from_str_radix(text, 16).ok().filter(|_| is_id);
        id.map(Self).ok_or_else(|| invalid!("{text:?} is not a track's id; see radioctl library list"))
    }
}

/// Identifies the stored audio of a track. A track that is deleted and added again has new audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AudioId {
    /// The track.
    pub track: TrackId,
    /// As in [`Track::added_ms`].
    pub added_ms: u64,
}

impl fmt::Display for AudioId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.track, self.added_ms)
    }
}

impl FromStr for AudioId {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let parts = text.split_once('-').and_then(|(track, ms)| track.parse().ok().zip(ms.parse().ok()));
        parts.map(|(track, added_ms)| Self { track, added_ms }).ok_or_else(|| invalid!("{text:?} names no audio"))
    }
}

/// The tags of a track. A field is empty if it is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrackTags {
    /// The artist.
    pub artist: String,
    /// The song's title, without the artist.
    pub title: String,
    /// The album.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub album: String,
    /// The record label.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub label: String,
    /// The International Standard Recording Code.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub isrc: String,
}

impl TrackTags {
    /// The tags of a title. A missing artist and song title are taken from its text.
    #[must_use]
    pub fn of(title: &Title) -> Self {
        let Tags { artist, title, album, label, isrc } = title.tags();
        Self { artist: artist.into(), title: title.into(), album: album.into(), label: label.into(), isrc: isrc.into() }
    }

    /// The title that listeners and the play log receive.
    #[must_use]
    pub fn to_title(&self, url: &str) -> Title {
        let Self { artist, title, album, label, isrc } = self;
        let separator = if artist.is_empty() || title.is_empty() { "" } else { " - " };
        Title::new(&format!("{artist}{separator}{title}"), url).with_tags(Tags { artist, title, album, label, isrc })
    }

    /// All tags.
    #[must_use]
    pub fn all(&self) -> [&str; 5] {
        [&self.artist, &self.title, &self.album, &self.label, &self.isrc]
    }
}

/// The result of measuring a track's audio. Levels are in hundredths of a decibel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    /// The length of the decoded file.
    pub length_us: u64,
    /// The end of the silence at the start.
    pub start_us: u64,
    /// The start of the silence at the end.
    pub end_us: u64,
    /// The integrated loudness (ITU-R BS.1770), relative to full scale. `None` for silence.
    pub loudness_cdb: Option<i32>,
    /// The highest sample, relative to full scale.
    pub peak_cdb: i32,
    /// Whether the sample rate or the channels change within the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changes_format: bool,
}

/// A track in the library.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Track {
    /// The mount that the track belongs to. `None` if it is shared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mount: Option<MountName>,
    /// The paths under which the file was added, such as `Jazz/01 One.flac`.
    pub paths: Vec<String>,
    /// The file's size.
    pub bytes: u64,
    /// Whether a cover is stored with the audio.
    pub has_cover: bool,
    /// When the audio was stored, in milliseconds since 1970.
    pub added_ms: u64,
    /// The measurements.
    pub levels: Levels,
    /// The tags, from the file or as edited.
    pub tags: TrackTags,
}

impl Track {
    /// The largest file. WAV files cannot be larger.
    pub const BYTES_MAX: u64 = 4 << 30;
    /// The most paths of one track.
    pub const PATHS_MAX: usize = 16;
    /// The longest path.
    pub const PATH_BYTES_MAX: usize = 1_024;

    /// The id of the stored audio.
    #[must_use]
    pub fn audio(&self, track: TrackId) -> AudioId {
        AudioId { track, added_ms: self.added_ms }
    }

    /// Whether the track is shared, or belongs to `mount`.
    #[must_use]
    pub fn is_usable_by(&self, mount: Option<&MountName>) -> bool {
        super::is_usable(self.mount.as_ref(), mount)
    }

    /// The first path.
    #[must_use]
    pub fn path(&self) -> &str {
        self.paths.first().map_or("", String::as_str)
    }

    /// The track's path in a folder or its subfolders. The empty folder is the whole library.
    #[must_use]
    pub fn path_in(&self, folder: &str) -> Option<&str> {
        let is_inside =
            |path: &&str| folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'));
        self.paths.iter().map(String::as_str).find(is_inside)
    }

    /// Orders paths as a file manager does: ASCII case is ignored, and `2` comes before `10`.
    #[must_use]
    pub fn compare_paths(a: &str, b: &str) -> Ordering {
        fn words(path: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
            let words = path.chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit());
            words.map(|word| (word.iter().skip_while(|byte| **byte == b'0').count(), word))
        }
        let key = |(digits, word): (usize, &[u8])| match word {
            [other] if !other.is_ascii_digit() => (other.to_ascii_lowercase(), 0, 0),
            _ => (
                b'0',
                digits,
                word.iter().fold(0_u64, |sum, it| sum.saturating_mul(10).saturating_add((it - b'0').into())),
            ),
        };
        // Paths in one folder share a long start, which need not be split into words.
        let same = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
        let start = a.as_bytes()[..same].iter().rposition(|byte| !byte.is_ascii_digit()).map_or(0, |at| at + 1);
        words(&a.as_bytes()[start..]).map(key).cmp(words(&b.as_bytes()[start..]).map(key)).then_with(|| a.cmp(b))
    }

    /// Checks a path in the library, or a folder's path.
    pub fn check_path(path: &str) -> Result<(), InvalidValue> {
        let has_bad_part = path.split('/').any(|part| matches!(part, "" | "." | ".."));
        if has_bad_part || path.len() > Self::PATH_BYTES_MAX || path.chars().any(char::is_control) {
            return Err(invalid!(
                "{path:?} is not a valid path in the library: give up to {} bytes such as Jazz/One.flac, without \
                 control characters, empty parts, `.` or `..`",
                Self::PATH_BYTES_MAX
            ));
        }
        Ok(())
    }

    /// Checks the paths and the tags.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if !(1..=Self::PATHS_MAX).contains(&self.paths.len()) {
            return Err(invalid!("a track can be in at most {} places of the library", Self::PATHS_MAX));
        }
        if self.tags.all().iter().any(|tag| tag.len() > Tags::MAX_BYTES || tag.chars().any(char::is_control)) {
            return Err(invalid!("a tag must be at most {} bytes without control characters", Tags::MAX_BYTES));
        }
        self.paths.iter().try_for_each(|path| Self::check_path(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_sort_by_number_and_without_case() {
        let mut paths = ["b/1", "a/10 x", "A/9 x", "a/02 x", "a/2 y", "a"];
        paths.sort_by(|a, b| Track::compare_paths(a, b));
        assert_eq!(paths, ["a", "a/02 x", "a/2 y", "A/9 x", "a/10 x", "b/1"]);
    }

    #[test]
    fn folder_matches_whole_names_of_any_path() {
        let track = Track { paths: vec!["Jazz/a.mp3".into(), "Best/Old/a.mp3".into()], ..Track::default() };
        let found = ["", "Jazz", "Jaz", "Best", "Best/Old", "Old"].map(|folder| track.path_in(folder).is_some());
        assert_eq!(found, [true, true, false, true, true, false]);
    }

    #[test]
    fn paths_that_leave_the_library_are_rejected() {
        for path in ["", "/a", "a/", "a//b", "../a", "a/./b", "a\nb", &"x".repeat(1_025)] {
            assert!(Track::check_path(path).is_err(), "{path:?}");
        }
        assert!(Track::check_path("Björk/01 <b>, 100%.mp3").is_ok());
    }
}
