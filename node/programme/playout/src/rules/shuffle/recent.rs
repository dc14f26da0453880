//! Remembers the shuffles of large playlists for later plans, queues and previews. A result never depends on this.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
};

use autoradio_machine::{
    SharedMap,
    library::{Library, Track, TrackId},
};

use super::Shuffle;

/// A smaller playlist takes about a millisecond.
const TRACKS_MIN: usize = 1_000;
/// The remembered shuffles take about 30 MB at most.
const TRACKS_MAX: usize = 400_000;

/// The shuffles of one version of the library's tracks, each with the ids of its members. The oldest comes first.
#[derive(Default)]
struct Recent {
    tracks: SharedMap<TrackId, Arc<Track>>,
    shuffles: VecDeque<(Vec<TrackId>, Arc<Shuffle>)>,
}

static RECENT: Mutex<Option<Recent>> = Mutex::new(None);

/// No shuffle is made under this lock, so that a preview cannot delay a plan.
fn with_recent<T>(library: &Library, work: impl FnOnce(&mut VecDeque<(Vec<TrackId>, Arc<Shuffle>)>) -> T) -> T {
    let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    recent.take_if(|recent| !recent.tracks.ptr_eq(&library.tracks));
    work(&mut recent.get_or_insert_with(|| Recent { tracks: library.tracks.clone(), ..Recent::default() }).shuffles)
}

impl Shuffle {
    /// `members` are tracks of `library`.
    pub(in crate::rules) fn shared(library: &Library, seed: u32, members: &[(TrackId, &Track)]) -> Arc<Self> {
        if members.len() < TRACKS_MIN {
            return Arc::new(Self::new(seed, members));
        }
        let ids = Vec::from_iter(members.iter().map(|(id, _)| *id));
        let known = with_recent(library, |all| {
            all.iter().find(|(known, it)| it.seed == seed && *known == ids).map(|(_, it)| it.clone())
        });
        known.unwrap_or_else(|| {
            let new = Arc::new(Self::new(seed, members));
            with_recent(library, |all| {
                all.push_back((ids, new.clone()));
                while all.iter().map(|(ids, _)| ids.len()).sum::<usize>() > TRACKS_MAX {
                    all.pop_front();
                }
            });
            new
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_shuffle_equals_a_new_one_after_any_change() {
        let mut library = Library::default();
        library.tracks.extend((0..1_500).map(|id| (TrackId(id), Arc::<Track>::default())));
        for (seed, skipped, artist) in [(1, 0, ""), (1, 0, ""), (2, 0, ""), (2, 9, ""), (2, 9, "Ann"), (2, 9, "")] {
            let edited = |id: &TrackId| library.tracks[id].tags.artist != artist;
            for id in Vec::from_iter((0..500).map(TrackId).filter(edited)) {
                Arc::make_mut(&mut library.tracks[&id]).tags.artist = artist.into();
            }
            let members = Vec::from_iter(library.tracks.iter().skip(skipped).map(|(id, track)| (*id, &**track)));
            let expected = Shuffle::new(seed, &members).after((0, 0), 100);
            assert_eq!(Shuffle::shared(&library, seed, &members).after((0, 0), 100), expected);
        }
    }
}
