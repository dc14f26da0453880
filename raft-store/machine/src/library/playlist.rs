//! Playlists, and their use by a mount.

use std::{fmt, ops::RangeInclusive, str::FromStr};

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use super::{Track, TrackId};
use crate::{Level, MountName, check_addressable, mount::check_duration};

const NAME_BYTES_MAX: usize = 100;
/// The overlap of songs that have no segue point, and the crossfade of a playlist that only turns segues off.
const CROSSFADE_DEFAULT_MS: u32 = 2_000;
/// A jingle overlaps its neighbours only enough to avoid a click.
const JINGLE_CROSSFADE_DEFAULT_MS: u32 = 20;

/// A playlist's name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct PlaylistName(String);

impl PlaylistName {
    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for PlaylistName {
    type Err = InvalidValue;

    fn from_str(name: &str) -> Result<Self, InvalidValue> {
        let has_bad_character = name.chars().any(|c| c.is_control() || "/,:".contains(c));
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || has_bad_character || name.trim() != name {
            return Err(invalid!(
                "{name:?} is not a valid playlist name: use 1 to {NAME_BYTES_MAX} bytes without slashes, commas, \
                 colons, or spaces at the ends"
            ));
        }
        check_addressable(name).map(|()| Self(name.to_owned()))
    }
}

impl TryFrom<String> for PlaylistName {
    type Error = InvalidValue;

    fn try_from(name: String) -> Result<Self, InvalidValue> {
        name.parse()
    }
}

impl fmt::Display for PlaylistName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// One of a mount's playlists. Its text form is `NAME` or `NAME:WEIGHT`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct WeightedPlaylist {
    /// The playlist.
    pub name: PlaylistName,
    /// The playlist's share of the songs, relative to the mount's other playlists.
    pub weight: u32,
}

impl WeightedPlaylist {
    /// The valid weights.
    pub const WEIGHTS: RangeInclusive<u32> = 1..=100;
}

impl FromStr for WeightedPlaylist {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let (name, weight) = text.split_once(':').unwrap_or((text, "1"));
        let weight = weight.trim().parse().ok().filter(|weight| Self::WEIGHTS.contains(weight));
        let wrong = || invalid!("the weight in {text:?} must be a whole number from 1 to {}", Self::WEIGHTS.end());
        Ok(Self { name: name.trim().parse()?, weight: weight.ok_or_else(wrong)? })
    }
}

impl fmt::Display for WeightedPlaylist {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.weight == 1 { self.name.fmt(f) } else { write!(f, "{}:{}", self.name, self.weight) }
    }
}

impl TryFrom<String> for WeightedPlaylist {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        text.parse()
    }
}

impl From<WeightedPlaylist> for String {
    fn from(playlist: WeightedPlaylist) -> Self {
        playlist.to_string()
    }
}

/// When a playlist of jingles plays its next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JingleRule {
    /// After this many songs.
    EverySongs(u32),
    /// After the song that is playing at this minute of each hour.
    AtMinute(u32),
}

/// A list of tracks, and the rules for playing them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Playlist {
    /// The mount that the playlist belongs to. `None` if it is shared.
    pub mount: Option<MountName>,
    /// The chosen tracks, in order. Deleted tracks are passed over.
    pub tracks: Vec<TrackId>,
    /// The folders whose tracks follow, including those that are added later. The empty folder is the whole library.
    pub folders: Vec<String>,
    /// Whether the tracks play in a random order.
    pub shuffle: bool,
    /// Determines the random order.
    pub seed: u32,
    /// How long a track fades into the next one. `None` selects segues.
    pub crossfade_ms: Option<u32>,
    /// Whether the tracks are brought to the same loudness.
    pub normalize: bool,
    /// In a shuffled playlist, the shortest time before a track plays again.
    pub repeat_track_ms: u32,
    /// In a shuffled playlist, the shortest time before an artist plays again.
    pub repeat_artist_ms: u32,
    /// In a shuffled playlist, the shortest time before an album plays again. Needs [`Level::NINTH`].
    #[serde(skip_serializing_if = "is_zero")]
    pub repeat_album_ms: u32,
    /// Whether the limits of the US statutory licence for each artist and album apply. Needs [`Level::NINTH`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub us_limits: bool,
    /// Makes this a playlist of jingles.
    pub jingle: Option<JingleRule>,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(ms: &u32) -> bool {
    *ms == 0
}

impl Default for Playlist {
    fn default() -> Self {
        Self {
            mount: None,
            tracks: Vec::new(),
            folders: Vec::new(),
            shuffle: false,
            seed: 0,
            crossfade_ms: None,
            normalize: true,
            repeat_track_ms: 2 * 3_600_000,
            repeat_artist_ms: 30 * 60_000,
            repeat_album_ms: 0,
            us_limits: false,
            jingle: None,
        }
    }
}

impl Playlist {
    /// The most chosen tracks. The playlist is one value in the store. Folders may hold any number of tracks.
    pub const TRACKS_MAX: usize = 10_000;
    /// The most folders.
    pub const FOLDERS_MAX: usize = 32;
    /// The valid values of `crossfade_ms`.
    pub const CROSSFADE_MS: RangeInclusive<u32> = 0..=15_000;
    /// The valid values of `repeat_track_ms`, `repeat_artist_ms` and `repeat_album_ms`.
    pub const REPEAT_MS: RangeInclusive<u32> = 0..=24 * 3_600_000;
    /// The valid values of [`JingleRule::EverySongs`].
    pub const JINGLE_SONGS: RangeInclusive<u32> = 1..=1_000;

    /// The feature level that the cluster needs, so that no node drops a setting.
    #[must_use]
    pub fn level(&self) -> Level {
        if self.repeat_album_ms > 0 || self.us_limits { Level::NINTH } else { Level::EIGHTH }
    }

    /// Whether the next track starts at each track's segue point, instead of fading in.
    #[must_use]
    pub fn uses_segues(&self) -> bool {
        self.crossfade_ms.is_none()
    }

    /// The crossfade. With segues, it is the overlap of a track that has no segue point.
    #[must_use]
    pub fn crossfade_ms(&self) -> u32 {
        let default = if self.jingle.is_some() { JINGLE_CROSSFADE_DEFAULT_MS } else { CROSSFADE_DEFAULT_MS };
        self.crossfade_ms.unwrap_or(default)
    }

    /// Checks all limits.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if self.tracks.len() > Self::TRACKS_MAX || self.folders.len() > Self::FOLDERS_MAX {
            let (tracks, folders) = (Self::TRACKS_MAX, Self::FOLDERS_MAX);
            return Err(invalid!("a playlist can list at most {tracks} tracks and {folders} folders"));
        }
        self.folders.iter().filter(|folder| !folder.is_empty()).try_for_each(|folder| Track::check_path(folder))?;
        check_duration("crossfade_ms", self.crossfade_ms, Self::CROSSFADE_MS)?;
        check_duration("repeat_track_ms", Some(self.repeat_track_ms), Self::REPEAT_MS)?;
        check_duration("repeat_artist_ms", Some(self.repeat_artist_ms), Self::REPEAT_MS)?;
        check_duration("repeat_album_ms", Some(self.repeat_album_ms), Self::REPEAT_MS)?;
        match self.jingle {
            Some(JingleRule::EverySongs(songs)) if !Self::JINGLE_SONGS.contains(&songs) => {
                Err(invalid!("a jingle can play after every 1 to {} songs", Self::JINGLE_SONGS.end()))
            }
            Some(JingleRule::AtMinute(60..)) => Err("a jingle's minute must be 0 to 59".into()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_is_optional_and_bounded() {
        let shown = |text: &str| text.parse::<WeightedPlaylist>().ok().map(|it| it.to_string());
        assert_eq!(shown(" Late night : 3").as_deref(), Some("Late night:3"));
        assert_eq!(shown("a:1").as_deref(), Some("a"));
        for wrong in ["", ":2", "a:", "a:0", "a:101", "a:1.5", "a:2:3", "a/b", ".."] {
            assert_eq!(shown(wrong), None, "{wrong:?}");
        }
    }
}
