//! Decides whether a change of the library needs a new plan at once. In a large station, most changes concern other mounts.

use autoradio_machine::{
    Mount, MountName,
    library::{Library, Playlist, PlaylistName, Track, TrackId},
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

/// The playlists of inserts, and their steps. Each concerns every mount, because it takes its tracks out of the songs.
fn insert_lists(library: &Library) -> impl Iterator<Item = (&PlaylistName, &Playlist)> {
    let inserts = library.playlists.iter().filter(|(_, playlist)| playlist.is_insert());
    inserts.flat_map(|(name, playlist)| library.with_steps((name, playlist)))
}

impl LibraryChange<'_> {
    pub(crate) fn outdates(&self, planned: &Programme) -> bool {
        let Self { old, new, name, .. } = *self;
        let mut changed = new.changed_tracks(&old.tracks).enumerate();
        old.queues.get(name) != new.queues.get(name)
            || self.concerns_playlists()
            || changed.any(|(index, id)| index == CHECKED_TRACKS_MAX || self.concerns_track(id, planned))
    }

    fn concerns_playlists(&self) -> bool {
        let Self { old, new, name, mount, agenda } = *self;
        old.playlists.diff(&new.playlists).any(|change| {
            let (DiffItem::Add(changed, _) | DiffItem::Remove(changed, _) | DiffItem::Update { new: (changed, _), .. }) =
                change;
            [old, new].into_iter().any(|library| {
                used_playlists(library, name, mount, agenda).contains_key(changed)
                    || insert_lists(library).any(|(name, _)| name == changed)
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
        let (versions, inserts) = ([old, new].map(|library| library.tracks.get(&id)), insert_lists(new));
        let used = used_playlists(new, name, mount, agenda);
        if let [Some(old), Some(new)] = versions {
            let (tags, edited) = (new.tags.clone(), new.edited.clone());
            if (Track { tags, edited, cover: new.cover, ..Track::clone(old) }) == **new {
                let mut lists = used.into_iter().chain(inserts);
                return lists.any(|(_, playlist)| playlist.may_have(id, old) != playlist.may_have(id, new));
            }
        }
        versions.into_iter().flatten().any(|track| used.values().any(|playlist| playlist.may_have(id, track)))
    }
}
