//! A track's entry in the library.

use std::{cmp::Ordering, collections::BTreeSet, fmt, str::FromStr, sync::Arc};

use autoradio_text::{InvalidValue, invalid, unicode};
use data_encoding::HEXLOWER_PERMISSIVE;
use imbl::ordmap::DiffItem;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Cues, Levels, Library, Silence, Tag, TrackTags};
use crate::{MountName, SharedMap};

/// Another encoding of a recording differs in length by less than this.
const SAME_LENGTH_US: u64 = 500_000;

/// Identifies a track. It is derived from the content and the mount of the first upload, and stays when those change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TrackId(#[serde(with = "crate::hex_serde")] pub u64);

impl TrackId {
    /// The id that a file gets if it is free. `mount` is empty for a shared file, and `sha256` is in hexadecimal. In
    /// release 1.0.0, a track always had this id.
    #[must_use]
    pub fn of_file(mount: &str, sha256: &str) -> Self {
        let hash = HEXLOWER_PERMISSIVE.decode(sha256.as_bytes()).unwrap_or_default();
        let scoped = Sha256::digest([mount.as_bytes(), b"\0", &hash].concat());
        Self(scoped.iter().take(8).fold(0, |id, byte| (id << 8) | u64::from(*byte)))
    }
}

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

/// Identifies the stored audio of a track. Each upload of a file is new audio.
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

/// A track in the library.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Track {
    /// The mount that the track belongs to. `None` if it is shared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mount: Option<MountName>,
    /// Its path, such as `Jazz/01 One.flac`. It has several only until the leader has made a track of each.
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
    /// The tags that people have set. They stay when the file is replaced or read again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub edited: BTreeSet<Tag>,
    /// The values that people have set instead of the measurements.
    #[serde(default, skip_serializing_if = "Cues::is_empty")]
    pub cues: Cues,
    /// The long silences between the measured start and end, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silences: Vec<Silence>,
    /// The file's SHA-256 in hexadecimal. It is empty for a track from release 1.0.0 that has not been read again.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sha256: String,
    /// A cover that is stored by itself. It comes before the one that is stored with the audio.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cover: Option<SeparateCover>,
    /// Whether the track has had another file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replaced: bool,
    /// Whether its path has had another recording, as a bulletin's has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_path: bool,
    /// For a fetched track, the time from which its file is stale, in milliseconds since 1970. Playout then skips it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
}

/// A JPEG file that is stored like audio of one block, under the id of its track.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeparateCover {
    /// When it was stored, in milliseconds since 1970.
    pub added_ms: u64,
    /// Whether a person chose it. Otherwise it comes from the track's file, and goes with that.
    pub is_uploaded: bool,
}

impl Track {
    /// The largest file. WAV files cannot be larger.
    pub const BYTES_MAX: u64 = 4 << 30;
    /// The most paths of one track.
    pub const PATHS_MAX: usize = 16;
    /// The longest path.
    pub const PATH_BYTES_MAX: usize = 1_024;
    /// The most silences of one track.
    pub const SILENCES_MAX: usize = 32;

    /// The measurements, with the start, the end and the segue point that are in force.
    #[must_use]
    pub fn cued_levels(&self) -> Levels {
        self.cues.apply(&self.levels)
    }

    /// Whether it seems to be a song, and not a jingle, a spot or a bulletin. Those often name the station as their artist.
    #[must_use]
    pub fn is_song(&self) -> bool {
        // Spots are sold in lengths of up to 90 s.
        const SONG_MS_MIN: u64 = 100_000;
        let is_bulletin = self.expires_ms.is_some() || self.follows_path;
        !self.tags.artist.is_empty()
            && (!self.tags.isrc.is_empty() || (self.length_ms() >= SONG_MS_MIN && !is_bulletin))
    }

    /// The time from the track's start to its end, as they are cued.
    #[must_use]
    pub fn length_ms(&self) -> u64 {
        let levels = self.cued_levels();
        levels.end_us.saturating_sub(levels.start_us) / 1_000
    }

    /// The id under which the separate cover is stored.
    #[must_use]
    pub fn cover_audio(&self, track: TrackId) -> Option<AudioId> {
        self.cover.map(|cover| AudioId { track, added_ms: cover.added_ms })
    }

    /// This track with the audio, the measurements, the tags and the expiry of `file`. Its place and people's edits stay,
    /// except for cues that do not fit.
    #[must_use]
    pub fn with_file_of(&self, file: &Self) -> Self {
        // The end that was set for yesterday's bulletin would cut today's.
        let has_same_length = self.levels.length_us.abs_diff(file.levels.length_us) <= SAME_LENGTH_US;
        let cues = if has_same_length { self.cues } else { Cues { end_us: None, segue_us: None, ..self.cues } };
        Self {
            mount: self.mount.clone(),
            paths: self.paths.clone(),
            tags: self.edited.iter().fold(file.tags.clone(), |tags, tag| tags.with(*tag, &self.tags)),
            edited: self.edited.clone(),
            cues: cues.fitted_to(&file.levels),
            cover: self.cover.filter(|cover| cover.is_uploaded).or(file.cover.filter(|cover| !cover.is_uploaded)),
            is_replaced: self.is_replaced || !self.has_file_of(file),
            follows_path: self.follows_path || !self.sounds_like(file),
            ..file.clone()
        }
    }

    /// Whether the file is too old to start at this time.
    #[must_use]
    pub fn is_stale(&self, time_ms: u64) -> bool {
        self.expires_ms.is_some_and(|expires_ms| expires_ms <= time_ms)
    }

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
        self.paths.iter().map(String::as_str).find(|path| Self::path_below(path, folder).is_some())
    }

    /// The part of a path that follows a folder, or `None` if the path lies elsewhere. Their Unicode forms may differ.
    #[must_use]
    pub fn path_below<'a>(path: &'a str, folder: &str) -> Option<&'a str> {
        if folder.is_empty() {
            Some(path)
        } else if folder.is_ascii() {
            path.strip_prefix(folder)?.strip_prefix('/')
        } else {
            let (end, _) = path.match_indices('/').nth(folder.matches('/').count())?;
            unicode::is_same(&path[..end], folder).then(|| &path[end + 1..])
        }
    }

    /// Whether the track has this path, in any Unicode form.
    #[must_use]
    pub fn has_path(&self, path: &str) -> bool {
        self.paths.iter().any(|own| unicode::is_same(own, path))
    }

    /// Whether both tracks have the same file. Without a hash, the size and the length decide.
    #[must_use]
    pub fn has_file_of(&self, other: &Self) -> bool {
        (self.bytes, self.levels.length_us) == (other.bytes, other.levels.length_us)
            && (self.sha256 == other.sha256 || self.sha256.is_empty() || other.sha256.is_empty())
    }

    /// Whether both files measure the same, as they do if only their tags differ.
    #[must_use]
    pub fn sounds_like(&self, other: &Self) -> bool {
        let sound = |levels: &Levels| (levels.length_us, levels.loudness_cdb, levels.peak_cdb);
        sound(&self.levels) == sound(&other.levels)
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

    /// Checks the paths, the tags and the cues.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if !(1..=Self::PATHS_MAX).contains(&self.paths.len()) {
            return Err(invalid!("a track can be in at most {} places of the library", Self::PATHS_MAX));
        }
        if self.silences.len() > Self::SILENCES_MAX || self.sha256.len() > 64 {
            return Err("its measurements are too large".into());
        }
        self.tags.check()?;
        self.cues.check(&self.levels)?;
        self.paths.iter().try_for_each(|path| Self::check_path(path))
    }
}

impl Library {
    /// The tracks that were added, changed or deleted since `earlier`. The time depends only on their number.
    pub fn changed_tracks<'a>(&'a self, earlier: &'a SharedMap<TrackId, Arc<Track>>) -> impl Iterator<Item = TrackId> {
        earlier.diff(&self.tracks).map(|change| match change {
            DiffItem::Add(id, _) | DiffItem::Remove(id, _) | DiffItem::Update { new: (id, _), .. } => *id,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_a_file_is_that_of_the_first_release() {
        // From `printf '\0\xab\xcd' | sha256sum`.
        assert_eq!(TrackId::of_file("", "abcd").to_string(), "d1c0915837146822");
        assert_ne!(TrackId::of_file("/a", "abcd"), TrackId::of_file("", "abcd"));
    }

    #[test]
    fn longer_bulletin_is_not_cut_at_the_end_of_the_earlier_one() {
        let file = |length_us| Track {
            levels: Levels { length_us, end_us: length_us, ..Levels::default() },
            ..Track::default()
        };
        let cues = Cues { start_us: Some(1), end_us: Some(9_000_000), segue_us: Some(8_000_000), gain_cdb: Some(5) };
        let old = Track { cues, expires_ms: Some(1), ..file(10_000_000) };
        let [retagged, encoded, longer] = [10_000_000, 10_026_000, 20_000_000].map(|us| old.with_file_of(&file(us)));
        assert_eq!([retagged.cues, encoded.cues], [cues; 2]);
        assert_eq!(longer.cues, Cues { end_us: None, segue_us: None, ..cues });
        assert_eq!((retagged.follows_path, longer.follows_path, longer.expires_ms), (false, true, None));
    }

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
    fn folder_matches_in_any_unicode_form() {
        assert_eq!(Track::path_below("Pop/Bjo\u{308}rk/Live/a.mp3", "Pop/Björk"), Some("Live/a.mp3"));
        assert_eq!(Track::path_below("Pop/Björk/a.mp3", "Pop/Bjo\u{308}rk"), Some("a.mp3"));
        assert_eq!(["Pop/Björks/a.mp3", "Pop/Björk"].map(|path| Track::path_below(path, "Pop/Björk")), [None; 2]);
    }

    #[test]
    fn new_file_keeps_the_place_and_the_edits() {
        let tags = |artist: &str, title: &str| TrackTags {
            artist: artist.into(),
            title: title.into(),
            ..TrackTags::default()
        };
        let cover = Some(SeparateCover { added_ms: 2, is_uploaded: true });
        let old = Track {
            paths: vec!["a".into()],
            tags: tags("Edited", "Old"),
            edited: [Tag::Artist].into(),
            cover,
            ..Track::default()
        };
        let file =
            Track { paths: vec!["b".into()], tags: tags("File", "New"), bytes: 9, added_ms: 5, ..Track::default() };
        let expected = Track { tags: tags("Edited", "New"), bytes: 9, added_ms: 5, is_replaced: true, ..old.clone() };
        assert_eq!(old.with_file_of(&file), expected);
    }

    #[test]
    fn paths_that_leave_the_library_are_rejected() {
        for path in ["", "/a", "a/", "a//b", "../a", "a/./b", "a\nb", &"x".repeat(1_025)] {
            assert!(Track::check_path(path).is_err(), "{path:?}");
        }
        assert!(Track::check_path("Björk/01 <b>, 100%.mp3").is_ok());
    }
}
