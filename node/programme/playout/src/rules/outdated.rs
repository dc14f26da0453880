//! Decides whether a change of the library needs a new plan at once. In a large station, most changes concern other mounts.

use autoradio_machine::{
    Mount, MountName,
    library::{Library, Track, TrackId},
};
use imbl::ordmap::DiffItem;

use super::{Agenda, Programme, lists::used_playlists};

/// Checking more changed tracks would take longer than a plan.
const CHECKED_TRACKS_MAX: usize = 16;

/// A change of the library, as one mount sees it.
pub(crate) struct LibraryChange<'a> {
    pub old: &'a Library,
    pub new: &'a Library,
    pub name: &'a MountName,
    pub mount: &'a Mount,
    pub agenda: &'a Agenda,
}

impl LibraryChange<'_> {
    pub(crate) fn outdates(&self, planned: &Programme) -> bool {
        let Self { old, new, name, .. } = *self;
        let mut changed = new.changed_tracks(&old.tracks).enumerate();
        old.queues.get(name) != new.queues.get(name)
            || self.concerns_playlists()
            || changed.any(|(index, id)| index == CHECKED_TRACKS_MAX || self.concerns_track(id, planned))
    }

    /// Any playlist of inserts counts, because it takes its tracks out of the songs.
    fn concerns_playlists(&self) -> bool {
        let Self { old, new, name, mount, agenda } = *self;
        old.playlists.diff(&new.playlists).any(|change| {
            let (DiffItem::Add(changed, _) | DiffItem::Remove(changed, _) | DiffItem::Update { new: (changed, _), .. }) =
                change;
            [old, new].into_iter().any(|library| {
                let inserts = library.playlists.iter().filter(|(_, playlist)| playlist.is_insert());
                used_playlists(library, name, mount, agenda).contains_key(changed)
                    || inserts.flat_map(|(name, it)| library.with_steps((name, it))).any(|(name, _)| name == changed)
            })
        })
    }

    /// New tags or a new cover of a track that is not planned wait for the next plan, unless they change its playlists.
    fn concerns_track(&self, id: TrackId, planned: &Programme) -> bool {
        let Self { old, new, name, mount, agenda } = *self;
        let is_queued = new.queues.get(name).is_some_and(|edits| {
            let waiting = edits.requests.iter().map(|it| it.track).chain(edits.pins.iter().map(|it| it.track));
            waiting.chain(edits.listener_requests.iter().map(|it| it.track)).any(|track| track == id)
        });
        if is_queued || planned.entries.is_empty() || planned.entries.iter().any(|entry| entry.track == id) {
            return true;
        }
        let versions = [old, new].map(|library| library.tracks.get(&id));
        let used = used_playlists(new, name, mount, agenda);
        if let [Some(old), Some(new)] = versions {
            let (tags, edited) = (new.tags.clone(), new.edited.clone());
            if (Track { tags, edited, cover: new.cover, ..Track::clone(old) }) == **new {
                return used.values().any(|playlist| playlist.may_have(id, old) != playlist.may_have(id, new));
            }
        }
        versions.into_iter().flatten().any(|track| used.values().any(|playlist| playlist.may_have(id, track)))
    }
}
