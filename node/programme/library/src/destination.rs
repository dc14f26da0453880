//! Decides which track an uploaded file becomes. This module does no IO.

use autoradio_machine::{
    Catalog, MountName,
    library::{Track, TrackId},
};
use data_encoding::HEXLOWER;
use ring::digest::{self, SHA256};

/// What an upload does to the library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// This track has the file. It gets the upload's path too.
    Known(TrackId),
    /// Like `Known`. The path returns from the track `copy`, which had taken it over with the earlier file.
    Rejoin { id: TrackId, copy: TrackId },
    /// This track has the path, and another file.
    Replace(TrackId),
    /// No track has the path or the file.
    New(TrackId),
}

impl Destination {
    pub(crate) fn id(self) -> TrackId {
        match self {
            Self::Known(id) | Self::Rejoin { id, .. } | Self::Replace(id) | Self::New(id) => id,
        }
    }
}

/// It includes the mount, so that nobody gets another mount's track by stating its hash.
pub(crate) fn scoped_hash(mount: Option<&MountName>, data: &[u8]) -> digest::Digest {
    digest::digest(&SHA256, &[mount.map_or("", MountName::as_str).as_bytes(), b"\0", data].concat())
}

/// A file of one mount, or a shared one.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    pub(crate) mount: Option<MountName>,
    pub(crate) sha256: String,
}

impl Content {
    /// The ids that a new track may get, in the order of preference.
    fn ids(&self) -> impl Iterator<Item = TrackId> {
        let hash = scoped_hash(self.mount.as_ref(), &HEXLOWER.decode(self.sha256.as_bytes()).unwrap_or_default());
        let first = hash.as_ref().first_chunk().copied().map_or(0, u64::from_be_bytes);
        (0..).map(move |step| TrackId(first.wrapping_add(step)))
    }

    /// A test of whether a track has this content. One without a hash still has the id of its content.
    fn matcher(&self) -> impl Fn(TrackId, &Track) -> bool {
        let first = self.ids().next();
        move |id, track| {
            track.mount == self.mount
                && if track.sha256.is_empty() { Some(id) == first } else { track.sha256 == self.sha256 }
        }
    }

    /// The id for a new track. A deleted track with this content gets its id back, and thus its places in playlists.
    pub(crate) fn free_id(&self, catalog: &Catalog) -> TrackId {
        let is_it = self.matcher();
        let is_free = |id: &TrackId| {
            !catalog.library.tracks.contains_key(id) && catalog.bin.versions(*id).all(|(_, track)| is_it(*id, track))
        };
        self.ids().find(is_free).unwrap_or_default()
    }

    /// Visits every track, so it may take some milliseconds.
    pub(crate) fn destination(&self, catalog: &Catalog, path: &str) -> Destination {
        let (library, is_it) = (&catalog.library, self.matcher());
        let own = library.tracks.iter().map(|(id, track)| (*id, &**track)).filter(|(_, it)| it.mount == self.mount);
        let related = Vec::from_iter(own.filter(|(id, track)| track.has_path(path) || is_it(*id, track)));
        // Release 1.0.0 allowed several tracks at one path. Playlists are most likely to have the oldest.
        let best = related.iter().min_by_key(|(id, track)| (!track.has_path(path), !is_it(*id, track), track.added_ms));
        let Some(&(id, track)) = best else { return Destination::New(self.free_id(catalog)) };
        if is_it(id, track) {
            return Destination::Known(id);
        }
        let is_unchanged_copy = |original: &Track| {
            original.paths.len() < Track::PATHS_MAX
                && track.with_file_of(original) == Track { paths: track.paths.clone(), ..original.clone() }
                && !library.playlists.values().any(|playlist| playlist.tracks.contains(&id))
        };
        match related.iter().find(|(other, it)| Some(*other) == track.split_from && is_it(*other, it)) {
            Some((original, it)) if is_unchanged_copy(it) => Destination::Rejoin { id: *original, copy: id },
            _ => Destination::Replace(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{Destination::*, *};

    fn content(digit: &str) -> Content {
        Content { mount: None, sha256: digit.repeat(64) }
    }

    fn track(digit: &str, path: &str) -> Track {
        Track { paths: vec![path.into()], sha256: digit.repeat(64), ..Track::default() }
    }

    fn catalog<const N: usize>(tracks: [(TrackId, Track); N]) -> Catalog {
        let mut catalog = Catalog::default();
        catalog.library.tracks.extend(tracks.map(|(id, track)| (id, Arc::new(track))));
        catalog
    }

    #[test]
    fn path_decides_before_the_content() {
        let library =
            catalog([(TrackId(1), track("a", "Cafe\u{301}/news.wav")), (TrackId(2), track("b", "monday.wav"))]);
        assert_eq!(content("a").destination(&library, "Café/news.wav"), Known(TrackId(1)));
        assert_eq!(content("b").destination(&library, "Café/news.wav"), Replace(TrackId(1)));
        assert_eq!(content("b").destination(&library, "other.wav"), Known(TrackId(2)));
        assert!(matches!(content("c").destination(&library, "café/news.wav"), New(_)));
    }

    #[test]
    fn track_of_another_mount_is_never_touched() {
        let library = catalog([(TrackId(1), track("a", "news.wav"))]);
        for digit in ["a", "b"] {
            let own = Content { mount: "/a.mp3".parse().ok(), ..content(digit) };
            assert!(matches!(own.destination(&library, "news.wav"), New(_)));
        }
    }

    #[test]
    fn earlier_file_of_a_replaced_track_becomes_another_track() {
        let id = content("a").free_id(&Catalog::default());
        let unread = catalog([(id, track("", "news.wav"))]);
        assert_eq!(content("a").destination(&unread, "monday.wav"), Known(id));
        let replaced = catalog([(id, track("b", "news.wav"))]);
        assert!(matches!(content("a").destination(&replaced, "monday.wav"), New(other) if other != id));
    }

    #[test]
    fn retagged_copies_become_one_track_again() {
        let original = Track { is_replaced: true, ..track("b", "Album/1.mp3") };
        let copy = Track { split_from: Some(TrackId(1)), ..track("a", "Best/1.mp3") };
        let library = catalog([(TrackId(1), original), (TrackId(2), copy)]);
        assert_eq!(content("b").destination(&library, "Best/1.mp3"), Rejoin { id: TrackId(1), copy: TrackId(2) });
        assert_eq!(content("c").destination(&library, "Best/1.mp3"), Replace(TrackId(2)));
    }
}
