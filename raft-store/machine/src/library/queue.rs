//! What people have changed in a mount's queue.

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use super::{PlaylistName, TrackId};
use crate::mount::is_default;

/// A track that plays before the rotation continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRequest {
    /// Higher than the number of every earlier request.
    pub number: u64,
    /// The track.
    pub track: TrackId,
    /// For a song that was moved in the queue, the playlist that had chosen it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub playlist: Option<PlaylistName>,
}

/// A track that plays at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// The time, in milliseconds since 1970. No other pin of the mount has the same.
    pub time_ms: u64,
    /// The track.
    pub track: TrackId,
    /// Whether it starts on the second. Otherwise it waits for the song's end.
    pub on_time: bool,
}

/// A song that a listener has asked for. It takes the place of a song of the rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerRequest {
    /// When it was made, in milliseconds since 1970. It is later than that of every earlier request.
    pub time_ms: u64,
    /// The track.
    pub track: TrackId,
    /// A keyed hash of the listener's address, for the limit per address.
    #[serde(with = "crate::hex_serde")]
    pub listener: u64,
}

impl ListenerRequest {
    /// A request that could not play within this time is given up. It outlasts live shows, and reaches its next daypart.
    pub const TIMEOUT_MS: u64 = 24 * 3_600_000;
}

/// The edits of a queue. The nodes that play the mount derive the queue from these and from the playlists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueEdits {
    /// The added tracks, oldest first. Those that have played are removed by the next edit.
    pub requests: Vec<QueueRequest>,
    /// The ids of the entries that were removed or skipped, oldest first.
    pub dropped: Vec<u64>,
    /// The pinned tracks, by time.
    #[serde(skip_serializing_if = "is_default")]
    pub pins: Vec<Pin>,
    /// The listeners' requests, oldest first. One may stay here after it has played, because playout remembers that.
    #[serde(skip_serializing_if = "is_default")]
    pub listener_requests: Vec<ListenerRequest>,
}

impl QueueEdits {
    /// The most entries of each list.
    pub const LENGTH_MAX: usize = 100;

    /// Checks the limits.
    pub fn check(&self) -> Result<(), InvalidValue> {
        let max = Self::LENGTH_MAX;
        if self.requests.len().max(self.dropped.len()) > max {
            return Err(invalid!("at most {max} added tracks can wait in a queue; use a playlist"));
        }
        if self.pins.len() > max || !self.pins.is_sorted_by(|a, b| a.time_ms < b.time_ms) {
            return Err(invalid!("a mount can have at most {max} pinned tracks, each at another time; use an insert"));
        }
        if self.listener_requests.len() > max {
            return Err(invalid!("a queue can remember at most {max} requests; try again later"));
        }
        Ok(())
    }
}
