//! The song that a mount's origin reports to the other nodes, for the public list of recent songs.

use autoradio_machine::library::PlaylistName;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::seeded_hash::{hash, mix};

/// One play of a song. The origin sets the start time, so that all nodes show the same time.
///
/// Nodes exchange and store this type, so fields may be added but never renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Song {
    /// When the song began, in milliseconds since 1970. It identifies the play within its mount.
    pub started_ms: u64,
    /// How often the title's URL or tags have changed during the play.
    pub revision: u32,
    /// The title, with its URL and tags.
    pub title: Title,
    /// The stream name that a DJ's encoder announced. It is never the DJ's login name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub streamer: String,
    /// The details that only playout knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub track: Option<Box<TrackPlay>>,
}

/// The details of a song that comes from the library.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrackPlay {
    /// How long the track is planned to play.
    pub length_ms: u64,
    /// The name of its playlist; empty if the track was added to the queue.
    pub playlist: String,
    /// Whether a listener requested it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_request: bool,
}

/// The id of the queue's entry for a step of a timed insert or break. It does not depend on the track, so an airing
/// that was removed from the queue stays removed.
#[must_use]
pub fn airing_entry_id(name: &PlaylistName, due_ms: u64, step: usize) -> u64 {
    mix(hash(name.as_str()) ^ mix(due_ms + step as u64)) >> 32
}

impl Song {
    /// Whether this is the default value, which stands for no song.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.started_ms == 0
    }
}
