//! The tracks and episodes that the library lists, but whose audio no node has.

use std::fmt;

use autoradio_text::{Action, plural};
use serde::{Deserialize, Serialize};

use crate::{ClusterView, nodes::eligibility::alive_loads};

/// The result of comparing the library with the stored files. One node at a time reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MissingAudio {
    /// The number of tracks.
    pub tracks: usize,
    /// The number of episodes, and of files that were uploaded for broadcasts.
    pub episodes: usize,
}

impl MissingAudio {
    /// The cluster's count. `None` while no reachable node has one.
    #[must_use]
    pub fn of(view: &ClusterView) -> Option<Self> {
        alive_loads(view).find_map(|(_, load)| load.missing_audio)
    }

    /// Whether any audio is missing.
    #[must_use]
    pub fn is_any(&self) -> bool {
        *self != Self::default()
    }
}

impl fmt::Display for MissingAudio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [(self.tracks, "track"), (self.episodes, "episode")].into_iter().filter(|(count, _)| *count > 0);
        f.write_str(&Vec::from_iter(counts.map(|(count, noun)| plural(count, noun))).join(" and "))
    }
}

/// The status's problem.
pub(crate) fn problem(view: &ClusterView) -> Option<String> {
    let missing = MissingAudio::of(view).filter(MissingAudio::is_any)?;
    Some(format!(
        "No reachable server has the audio of {missing}. List them to get them back{}.",
        Action::ListMissingAudio
    ))
}
