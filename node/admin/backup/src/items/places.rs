//! Keeps a restored track from taking a path that another track has. This module does no IO.

use std::collections::BTreeMap;

use autoradio_library::TrackIndex;
use autoradio_machine::library::{Library, Track, TrackId};
use autoradio_text::unicode;

/// Assigns the paths for one write, whose tracks all belong to one mount.
pub(super) struct Places<'a> {
    library: &'a Library,
    index: &'a mut TrackIndex,
    /// The library of the backup. Release 1.0.0 allowed several tracks at one path, and those return as they were.
    saved: Option<&'a Library>,
    /// The paths of the write's earlier tracks, with the times at which those were deleted.
    assigned: BTreeMap<String, Option<u64>>,
}

impl<'a> Places<'a> {
    pub(super) fn new(library: &'a Library, index: &'a mut TrackIndex, saved: Option<&'a Library>) -> Self {
        Self { library, index, saved, assigned: BTreeMap::new() }
    }

    fn is_used(&mut self, track: &Track, path: &str, deleted_ms: Option<u64>) -> bool {
        let saved = self.saved;
        let was_there = |id: &TrackId| saved.and_then(|it| it.tracks.get(id)).is_some_and(|it| it.has_path(path));
        self.index.at_path(self.library, track.mount.as_ref(), path).iter().any(|(id, _)| !was_there(id))
            || self.assigned.get(&*unicode::composed(path)).is_some_and(|other_ms| *other_ms != deleted_ms)
    }

    /// The track with those of its paths that are free, and a note about the others. Tracks that shared a path and were
    /// deleted together all return. `deleted_ms` is `None` for a track from a backup.
    ///
    /// # Errors
    /// No path is free.
    pub(super) fn assign(&mut self, track: &Track, deleted_ms: Option<u64>) -> Result<(Track, String), String> {
        let (used, paths): (Vec<_>, Vec<_>) =
            track.paths.iter().cloned().partition(|path| self.is_used(track, path, deleted_ms));
        self.assigned.extend(paths.iter().map(|path| (unicode::composed(path).into_owned(), deleted_ms)));
        let note = match used.join(", ") {
            used if paths.is_empty() => {
                return Err(format!("another track is at {used}; move or delete that one first"));
            }
            used if used.is_empty() => used,
            used => format!("it returns only to {}, because another track is at {used}", paths.join(", ")),
        };
        Ok((Track { paths, ..track.clone() }, note))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn track(paths: &[&str]) -> Track {
        Track { paths: paths.iter().map(ToString::to_string).collect(), ..Track::default() }
    }

    fn library(path: &str) -> Library {
        let mut library = Library::default();
        library.tracks.insert(TrackId(1), Arc::new(track(&[path])));
        library
    }

    #[test]
    fn track_returns_only_to_free_paths() {
        let (library, mut index) = (library("Caf\u{e9}"), TrackIndex::default());
        let mut places = Places::new(&library, &mut index, None);
        assert!(places.assign(&track(&["Cafe\u{301}"]), Some(1)).is_err());
        assert_eq!(places.assign(&track(&["Caf\u{e9}", "b"]), Some(1)).unwrap().0.paths, ["b"]);
        assert!(places.assign(&track(&["b"]), Some(1)).is_ok());
        assert!(places.assign(&track(&["b"]), Some(2)).is_err());
        assert!(places.assign(&Track { mount: "/a".parse().ok(), ..track(&["Caf\u{e9}"]) }, Some(1)).is_ok());
    }

    #[test]
    fn tracks_that_shared_a_path_in_the_backup_all_return() {
        let (present, other, mut index) = (library("a"), library("b"), TrackIndex::default());
        assert!(Places::new(&present, &mut index, Some(&present)).assign(&track(&["a"]), None).is_ok());
        assert!(Places::new(&present, &mut index, Some(&other)).assign(&track(&["a"]), None).is_err());
    }
}
