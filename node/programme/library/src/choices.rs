//! Finds the playlists, shows and queues that name tracks by their ids. This module does no IO.

use autoradio_machine::{Catalog, MountName, library::TrackId};

/// A playlist, a show or a queue that has chosen tracks.
#[derive(Clone, Debug)]
pub struct Choice<'a> {
    /// Its name in a sentence, such as `the playlist news`.
    pub label: String,
    /// The mount that it belongs to. `None` for a shared playlist.
    pub mount: Option<&'a MountName>,
    /// The chosen tracks that were asked for.
    pub tracks: Vec<TrackId>,
}

/// Everything that has chosen a track for which `is_wanted` holds. A queue counts with its pins from `now_ms` on.
#[must_use]
pub fn choices(catalog: &Catalog, now_ms: u64, is_wanted: impl Fn(TrackId) -> bool) -> Vec<Choice<'_>> {
    let mut found = Vec::new();
    for (name, playlist) in &catalog.library.playlists {
        let tracks = playlist.tracks.iter().copied().filter(|id| is_wanted(*id)).collect();
        found.push(Choice { label: format!("the playlist {name}"), mount: playlist.mount.as_ref(), tracks });
    }
    for (name, mount) in &catalog.mounts {
        for show in &mount.shows {
            if let Some(id) = show.track().filter(|id| is_wanted(*id)) {
                let label = format!("the show {} on {name}", show.name);
                found.push(Choice { label, mount: Some(name), tracks: vec![id] });
            }
        }
    }
    for (name, queue) in &catalog.library.queues {
        let pins = queue.pins.iter().filter(|pin| pin.time_ms >= now_ms && is_wanted(pin.track));
        let tracks = pins.map(|pin| pin.track).collect();
        found.push(Choice { label: format!("the queue of {name}"), mount: Some(name), tracks });
    }
    found.retain(|choice| !choice.tracks.is_empty());
    found
}
