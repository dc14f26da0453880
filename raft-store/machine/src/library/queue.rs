//! What people have changed in a mount's queue.

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use super::TrackId;

/// A track that plays before the rotation continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRequest {
    /// Higher than the number of every earlier request.
    pub number: u64,
    /// The track.
    pub track: TrackId,
}

/// The edits of a queue. The nodes that play the mount derive the queue from these and from the playlists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueEdits {
    /// The added tracks, oldest first. Those that have played are removed by the next edit.
    pub requests: Vec<QueueRequest>,
    /// The ids of the entries that were removed or skipped, oldest first.
    pub dropped: Vec<u64>,
}

impl QueueEdits {
    /// The most added tracks that may wait, and the number of removed entries that are remembered.
    pub const LENGTH_MAX: usize = 100;

    /// Checks the limits.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if self.requests.len().max(self.dropped.len()) > Self::LENGTH_MAX {
            return Err(invalid!("at most {} added tracks can wait in a queue; use a playlist", Self::LENGTH_MAX));
        }
        Ok(())
    }
}
