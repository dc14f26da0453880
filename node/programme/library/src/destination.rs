//! Decides which track an uploaded file becomes. This module does no IO.

use autoradio_machine::{
    Catalog, MountName,
    library::{Track, TrackId},
};
use autoradio_text::unicode;
use sha2::{Digest, Sha256};

use crate::{TrackIndex, Upload};

/// The effect of an upload on the library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// This track has the file. It gets the upload's path too.
    Known(TrackId),
    /// This track has another file, and only this path.
    Replace(TrackId),
    /// The track `from` has another file, and further paths. Nobody knows by which of them a playlist chose it, so it
    /// keeps its audio. The path passes to the new track `id`.
    Split { from: TrackId, id: TrackId },
    /// No track has the path or the file.
    New(TrackId),
}

impl Destination {
    /// The track that has the file afterwards.
    pub(crate) fn id(self) -> TrackId {
        match self {
            Self::Known(id) | Self::Replace(id) | Self::Split { id, .. } | Self::New(id) => id,
        }
    }

    /// The track that has the path with another file.
    pub(crate) fn earlier(self) -> Option<TrackId> {
        match self {
            Self::Replace(id) | Self::Split { from: id, .. } => Some(id),
            Self::Known(_) | Self::New(_) => None,
        }
    }
}

/// It includes the mount, so that nobody gets another mount's track by stating its hash.
pub(crate) fn scoped_hash(mount: Option<&MountName>, data: &[u8]) -> [u8; 32] {
    Sha256::digest([mount.map_or("", MountName::as_str).as_bytes(), b"\0", data].concat()).into()
}

/// An uploaded file, and its place.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    pub(crate) mount: Option<MountName>,
    pub(crate) path: String,
    pub(crate) sha256: String,
}

impl Content {
    pub(crate) fn of(upload: &Upload, sha256: &str) -> Self {
        let (mount, path) = (upload.mount.clone(), upload.path.clone());
        Self { mount, path, sha256: sha256.into() }
    }

    fn first_id(&self) -> TrackId {
        TrackId::of_file(self.mount.as_ref().map_or("", MountName::as_str), &self.sha256)
    }

    /// Whether a track has this content. One without a hash still has the id of its content.
    fn is_in(&self, id: TrackId, track: &Track) -> bool {
        track.mount == self.mount
            && if track.sha256.is_empty() { id == self.first_id() } else { track.sha256 == self.sha256 }
    }

    /// The id for a new track. A deleted track with this content gets its id back, and thus its places in playlists.
    fn free_id(&self, catalog: &Catalog) -> TrackId {
        let is_free = |id: &TrackId| {
            !catalog.library.tracks.contains_key(id)
                && catalog.bin.versions(*id).all(|(_, track)| self.is_in(*id, track))
        };
        let first = self.first_id().0;
        (0..).map(|step| TrackId(first.wrapping_add(step))).find(is_free).unwrap_or_default()
    }

    pub(crate) fn destination(&self, catalog: &Catalog, index: &mut TrackIndex) -> Destination {
        let (library, mount) = (&catalog.library, self.mount.as_ref());
        // Release 1.0.0 allowed several tracks at one path. Playlists are most likely to have the oldest.
        let at_path = index.at_path(library, mount, &self.path);
        match at_path.into_iter().min_by_key(|(id, track)| (!self.is_in(*id, track), track.added_ms)) {
            Some((id, track)) if self.is_in(id, track) => return Destination::Known(id),
            Some((id, track)) if track.paths.iter().all(|path| unicode::is_same(path, &self.path)) => {
                return Destination::Replace(id);
            }
            Some((from, _)) => return Destination::Split { from, id: self.free_id(catalog) },
            None => {}
        }
        let first = self.first_id();
        let mut copies = index.with_hash(library, mount, &self.sha256);
        copies.extend(library.tracks.get(&first).map(|track| (first, &**track)));
        copies.retain(|(id, track)| self.is_in(*id, track) && !track.follows_path);
        match copies.into_iter().min_by_key(|(_, track)| track.added_ms) {
            Some((id, _)) => Destination::Known(id),
            None => Destination::New(self.free_id(catalog)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{Destination::*, *};

    fn content(digit: &str, path: &str) -> Content {
        Content { mount: None, path: path.into(), sha256: digit.repeat(64) }
    }

    fn track(digit: &str, path: &str) -> Track {
        Track { paths: vec![path.into()], sha256: digit.repeat(64), ..Track::default() }
    }

    fn destination(content: &Content, tracks: &[(TrackId, Track)]) -> Destination {
        let mut catalog = Catalog::default();
        catalog.library.tracks.extend(tracks.iter().map(|(id, track)| (*id, Arc::new(track.clone()))));
        content.destination(&catalog, &mut TrackIndex::default())
    }

    #[test]
    fn path_decides_before_the_content() {
        let library = [(TrackId(1), track("a", "Cafe\u{301}/news.wav")), (TrackId(2), track("b", "monday.wav"))];
        assert_eq!(destination(&content("a", "Café/news.wav"), &library), Known(TrackId(1)));
        assert_eq!(destination(&content("b", "Café/news.wav"), &library), Replace(TrackId(1)));
        assert_eq!(destination(&content("b", "other.wav"), &library), Known(TrackId(2)));
        assert!(matches!(destination(&content("c", "café/news.wav"), &library), New(_)));
    }

    #[test]
    fn track_of_another_mount_is_never_touched() {
        for digit in ["a", "b"] {
            let own = Content { mount: "/a.mp3".parse().ok(), ..content(digit, "news.wav") };
            assert!(matches!(destination(&own, &[(TrackId(1), track("a", "news.wav"))]), New(_)));
        }
    }

    #[test]
    fn earlier_file_of_a_replaced_track_becomes_another_track() {
        let copy = content("a", "monday.wav");
        let id = copy.first_id();
        assert_eq!(destination(&copy, &[(id, track("", "news.wav"))]), Known(id));
        assert!(matches!(destination(&copy, &[(id, track("b", "news.wav"))]), New(other) if other != id));
    }
}
