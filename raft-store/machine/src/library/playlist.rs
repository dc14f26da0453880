//! Playlists, and their use by a mount.

use std::{fmt, ops::RangeInclusive, str::FromStr};

use autoradio_text::{InvalidValue, invalid};
use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::{InsertRule, Selection, Track, TrackId};
use crate::{
    MountName, Slot, check_addressable,
    mount::{check_duration, check_text, is_default},
    show::Times,
};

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
    /// In a shuffled playlist, the shortest time before an album plays again.
    #[serde(skip_serializing_if = "is_default")]
    pub repeat_album_ms: u32,
    /// Whether the limits of the US statutory licence for each artist and album apply.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub us_limits: bool,
    /// Makes the tracks inserts. With a clock, this is a *break*, which plays all its steps each time.
    #[serde(rename = "jingle")]
    pub insert: Option<InsertRule>,
    /// Whether a timed insert starts on the second, and fades the song out.
    #[serde(skip_serializing_if = "is_default")]
    pub on_time: bool,
    /// The weekly times at which the playlist is due. Without any, it is due all day.
    #[serde(skip_serializing_if = "is_default")]
    pub slots: Vec<Slot>,
    /// The first date on which it is due.
    #[serde(skip_serializing_if = "is_default")]
    pub first_date: Option<Date>,
    /// The last date on which it is due.
    #[serde(skip_serializing_if = "is_default")]
    pub last_date: Option<Date>,
    /// Whether the mount's playlists of songs that lack this setting pause while this one is due.
    #[serde(skip_serializing_if = "is_default")]
    pub exclusive: bool,
    /// Whether it starts from its first track or step in each slot.
    #[serde(skip_serializing_if = "is_default")]
    pub restart: bool,
    /// Selects among the tracks of the folders.
    #[serde(skip_serializing_if = "is_default")]
    pub selection: Selection,
    /// Makes this a *clock*, which has no tracks of its own. It takes one track from each of these playlists in turn.
    #[serde(skip_serializing_if = "is_default")]
    pub clock: Vec<PlaylistName>,
    /// Whether listeners may request its songs.
    #[serde(skip_serializing_if = "is_default")]
    pub requests: bool,
    /// Overrides [`super::Track::is_song`] for its inserts.
    #[serde(skip_serializing_if = "is_default")]
    pub inserts_are_songs: Option<bool>,
    /// The name under which the public schedule lists its slots. `None` keeps them out of it.
    #[serde(skip_serializing_if = "is_default")]
    pub public_name: Option<String>,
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
            insert: None,
            on_time: false,
            inserts_are_songs: None,
            public_name: None,
            slots: Vec::new(),
            first_date: None,
            last_date: None,
            exclusive: false,
            restart: false,
            selection: Selection::default(),
            clock: Vec::new(),
            requests: false,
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
    /// The most steps of a clock, which is more than an hour has.
    pub const STEPS_MAX: usize = 100;

    /// Whether its tracks play as inserts, and not as songs.
    #[must_use]
    pub fn is_insert(&self) -> bool {
        self.insert.is_some()
    }

    /// Whether it has slots or dates.
    #[must_use]
    pub fn has_times(&self) -> bool {
        !self.slots.is_empty() || self.first_date.is_some() || self.last_date.is_some()
    }

    /// Whether the next track starts at each track's segue point, instead of fading in.
    #[must_use]
    pub fn uses_segues(&self) -> bool {
        self.crossfade_ms.is_none()
    }

    /// The crossfade. With segues, it is the overlap of a track that has no segue point.
    #[must_use]
    pub fn crossfade_ms(&self) -> u32 {
        let default = if self.is_insert() { JINGLE_CROSSFADE_DEFAULT_MS } else { CROSSFADE_DEFAULT_MS };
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
        check_text("public_name", self.public_name.as_deref())?;
        self.selection.check()?;
        self.check_times()?;
        self.check_role()
    }

    fn check_times(&self) -> Result<(), InvalidValue> {
        if self.slots.len() > Slot::PER_DJ_MAX {
            return Err(invalid!("a playlist can have at most {} slots", Slot::PER_DJ_MAX).in_field("slots"));
        }
        for (field, date) in [("first_date", self.first_date), ("last_date", self.last_date)] {
            if let Some(date) = date.filter(|date| !Times::YEARS.contains(&date.year())) {
                let (first, last) = Times::YEARS.into_inner();
                return Err(invalid!("the year of {date} must be {first} to {last}").in_field(field));
            }
        }
        match self.first_date.zip(self.last_date) {
            Some((first, last)) if last < first => {
                Err(invalid!("its last date {last} is before its first, {first}").in_field("last_date"))
            }
            _ => Ok(()),
        }
    }

    /// Checks the settings that only a clock, an insert or a playlist of songs can have.
    fn check_role(&self) -> Result<(), InvalidValue> {
        self.insert.as_ref().map_or(Ok(()), InsertRule::check)?;
        let has_tracks = !self.tracks.is_empty() || !self.folders.is_empty() || self.selection != Selection::default();
        let (field, problem) = if self.clock.len() > Self::STEPS_MAX {
            ("clock", format!("a clock can have at most {} steps", Self::STEPS_MAX))
        } else if !self.clock.is_empty() && has_tracks {
            ("clock", "a clock has no tracks, folders or selection of its own; give those to its playlists".into())
        } else if self.on_time && !self.insert.as_ref().is_some_and(InsertRule::is_timed) {
            ("on_time", "only an insert that has minutes, times or an interval can start on the second".into())
        } else if self.requests && self.is_insert() {
            ("requests", "listeners can request songs, but not inserts".into())
        } else if self.exclusive && self.is_insert() {
            ("exclusive", "only a playlist of songs can make the others pause".into())
        } else {
            return Ok(());
        };
        Err(InvalidValue::from(problem).in_field(field))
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
