//! Decides which track an uploaded file becomes. This module does no IO.

use std::sync::Arc;

use autoradio_machine::{
    Catalog, MountName,
    bin::BinId,
    library::{Tag, Track, TrackId},
};
use autoradio_text::unicode;
use sha2::{Digest, Sha256};

use crate::{Replacing, TrackIndex, Upload};

/// The effect of an upload on the library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The track at the path has the file.
    Known,
    /// The track at the path gets the file.
    Replace,
    /// This track has another file, and further paths. It keeps its audio, and the path passes to a new track.
    Split(TrackId),
    /// This version of a deleted track leaves the bin.
    Return(BinId, Arc<Track>),
    New,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Destination {
    /// The track that has the file afterwards.
    pub(crate) id: TrackId,
    /// It has a number if another song has the upload's path.
    pub(crate) path: String,
    pub(crate) effect: Effect,
}

impl Destination {
    /// The track that has the path with another file.
    pub(crate) fn earlier(&self) -> Option<TrackId> {
        match self.effect {
            Effect::Replace => Some(self.id),
            Effect::Split(from) => Some(from),
            Effect::Known | Effect::Return(..) | Effect::New => None,
        }
    }
}

/// It includes the mount, so that nobody gets another mount's track by stating its hash.
pub(crate) fn scoped_hash(mount: Option<&MountName>, data: &[u8]) -> [u8; 32] {
    Sha256::digest([mount.map_or("", MountName::as_str).as_bytes(), b"\0", data].concat()).into()
}

fn first_id(mount: Option<&MountName>, sha256: &str) -> TrackId {
    TrackId::of_file(mount.map_or("", MountName::as_str), sha256)
}

/// The id for a new track.
pub(crate) fn free_id(catalog: &Catalog, mount: Option<&MountName>, sha256: &str) -> TrackId {
    let is_free = |id: &TrackId| !catalog.library.tracks.contains_key(id) && catalog.bin.versions(*id).next().is_none();
    let first = first_id(mount, sha256).0;
    (0..).map(|step| TrackId(first.wrapping_add(step))).find(is_free).unwrap_or_default()
}

/// Whether a file has another artist and another title than a track. A fetched track is no song.
pub(crate) fn is_other_song(track: &Track, file: &Track) -> bool {
    let differ = |a: &str, b: &str| !a.is_empty() && !b.is_empty() && unicode::fold(a) != unicode::fold(b);
    let is_renamed = track.edited.contains(&Tag::Artist) || track.edited.contains(&Tag::Title);
    differ(&track.tags.artist, &file.tags.artist)
        && differ(&track.tags.title, &file.tags.title)
        && !(is_renamed && track.sounds_like(file))
        && track.expires_ms.is_none()
}

/// An uploaded file, and its place.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    pub(crate) mount: Option<MountName>,
    pub(crate) path: String,
    pub(crate) sha256: String,
    pub(crate) replacing: Replacing,
}

impl Content {
    pub(crate) fn of(upload: &Upload, sha256: &str) -> Self {
        let (mount, path) = (upload.mount.clone(), upload.path.clone());
        Self { mount, path, sha256: sha256.into(), replacing: upload.replacing }
    }

    /// Whether a track has this content. One without a hash still has the id of its content.
    pub(crate) fn is_in(&self, id: TrackId, track: &Track) -> bool {
        match track.sha256.as_str() {
            "" => id == first_id(track.mount.as_ref(), &self.sha256),
            sha256 => sha256 == self.sha256,
        }
    }

    /// The upload's path for 1, and otherwise one such as `01 (2).flac`.
    fn numbered_path(&self, number: u32) -> String {
        match self.path.rsplit_once('.').filter(|(_, extension)| !extension.contains('/')) {
            _ if number == 1 => self.path.clone(),
            Some((stem, extension)) => format!("{stem} ({number}).{extension}"),
            None => format!("{} ({number})", self.path),
        }
    }

    /// Keeps the tracks at a path that the upload is meant for: its own mount's, or else those of the one other owner
    /// whose music is listed with that mount's.
    fn retain_meant<T>(&self, tracks: &mut Vec<T>, owner: impl Fn(&T) -> &Option<MountName>) {
        let others = Vec::from_iter(tracks.iter().map(&owner).filter(|it| self.mount.is_none() || it.is_none()));
        let meant = match others.split_first() {
            _ if !self.replacing.other_owner || tracks.iter().any(|it| *owner(it) == self.mount) => self.mount.clone(),
            Some((first, rest)) if rest.iter().all(|it| it == first) => (*first).clone(),
            _ => self.mount.clone(),
        };
        tracks.retain(|it| *owner(it) == meant);
    }

    fn track_at<'a>(&self, catalog: &'a Catalog, index: &mut TrackIndex, path: &str) -> Option<(TrackId, &'a Track)> {
        let mut tracks = index.all_at_path(&catalog.library, path);
        self.retain_meant(&mut tracks, |(_, track)| &track.mount);
        // Release 1.0.0 allowed several tracks at one path. Playlists are most likely to have the oldest.
        tracks.into_iter().min_by_key(|(id, track)| (!self.is_in(*id, track), track.added_ms))
    }

    /// The track that has this file at the upload's place. The file need not have been read for that.
    pub(crate) fn known_track(&self, catalog: &Catalog, index: &mut TrackIndex) -> Option<TrackId> {
        let (id, track) = (1..)
            .map_while(|number| self.track_at(catalog, index, &self.numbered_path(number)))
            .find(|(id, track)| self.is_in(*id, track))?;
        let destination = self.destination(catalog, index, track);
        (destination.id == id && destination.effect == Effect::Known).then_some(id)
    }

    /// The deleted track that the file is: the same song at its path, or the only file with its content.
    fn returning(&self, catalog: &Catalog, index: &mut TrackIndex, path: &str, file: &Track) -> Option<Destination> {
        let mut found = index.deleted_with(catalog, path);
        found.retain(|(id, _, it)| it.has_path(path) && (self.is_in(*id, it) || !is_other_song(it, file)));
        self.retain_meant(&mut found, |(.., track)| &track.mount);
        if found.is_empty() && index.with_hash(&catalog.library, self.mount.as_ref(), &self.sha256).is_empty() {
            found = index.deleted_with(catalog, &self.sha256);
            found.retain(|(id, _, it)| self.is_in(*id, it) && it.mount == self.mount && !it.follows_path);
        }
        let deleted_ms = |entry: &BinId| catalog.bin.entries.get(entry).map(|it| it.deleted_ms);
        let (id, entry, track) = found.into_iter().max_by_key(|(_, entry, it)| (deleted_ms(entry), it.added_ms))?;
        Some(Destination { id, path: path.into(), effect: Effect::Return(entry, track.clone()) })
    }

    /// `file` is the track as the file describes it.
    pub(crate) fn destination(&self, catalog: &Catalog, index: &mut TrackIndex, file: &Track) -> Destination {
        let new_id = || free_id(catalog, self.mount.as_ref(), &self.sha256);
        let mut number = 1;
        loop {
            let path = self.numbered_path(number);
            let (id, effect) = match self.track_at(catalog, index, &path) {
                Some((id, track)) if self.is_in(id, track) => (id, Effect::Known),
                Some((_, track)) if !self.replacing.other_song && is_other_song(track, file) => {
                    number += 1;
                    continue;
                }
                Some((id, track)) if track.paths.iter().all(|own| unicode::is_same(own, &path)) => {
                    (id, Effect::Replace)
                }
                Some((from, _)) => (new_id(), Effect::Split(from)),
                None => match self.returning(catalog, index, &path, file) {
                    Some(destination) => return destination,
                    None => (new_id(), Effect::New),
                },
            };
            return Destination { id, path, effect };
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{
        bin::{BinEntry, Item},
        library::TrackTags,
    };

    use super::*;

    /// A song such as `Ann/One/a`, whose last part stands for the file.
    fn song(text: &str, path: &str) -> Track {
        let [artist, title, file] = Vec::from_iter(text.split('/'))[..] else { panic!("{text}") };
        let tags = TrackTags { artist: artist.into(), title: title.into(), ..TrackTags::default() };
        Track { paths: vec![path.into()], tags, sha256: file.repeat(64), ..Track::default() }
    }

    fn station(tracks: &[Track], deleted: &[Track]) -> Catalog {
        let mut catalog = Catalog::default();
        catalog.library.tracks.extend((1..).map(TrackId).zip(tracks.iter().cloned().map(Arc::new)));
        for (id, track) in (101..).map(TrackId).zip(deleted) {
            let item = Item::Track { id, track: Arc::new(track.clone()) };
            let entry = BinEntry { deleted_ms: id.0, deleted_by: String::new(), item };
            catalog.bin.entries.insert(BinId::Track(track.audio(id)), Arc::new(entry));
        }
        catalog
    }

    /// The path of the upload, and the id of the existing track that it becomes.
    fn place(catalog: &Catalog, file: &Track, replacing: Replacing) -> (String, Option<u64>) {
        let (mount, path, sha256) = (file.mount.clone(), file.path().into(), file.sha256.clone());
        let (content, mut index) = (Content { mount, path, sha256, replacing }, TrackIndex::default());
        let Destination { id, path, effect } = content.destination(catalog, &mut index, file);
        assert_eq!(content.known_track(catalog, &mut index), (effect == Effect::Known).then_some(id));
        (path, Some(id.0).filter(|id| *id < 1_000))
    }

    #[test]
    fn another_song_is_replaced_only_on_request() {
        let catalog = station(&[song("Ann/One/a", "Cafe\u{301}/01.flac"), song("Bo/Two/b", "Café/01 (2).flac")], &[]);
        for (file, path, id) in [
            ("Ann/One/a", "01.flac", Some(1)),
            ("ANN/Live/c", "01.flac", Some(1)),
            ("/Other/c", "01.flac", Some(1)),
            ("Bo/Two/b", "01 (2).flac", Some(2)),
            ("Bo/Two/c", "01 (2).flac", Some(2)),
            ("Cy/Three/c", "01 (3).flac", None),
        ] {
            assert_eq!(
                place(&catalog, &song(file, "Café/01.flac"), Replacing::default()),
                (format!("Café/{path}"), id),
                "{file}"
            );
        }
        let told = Replacing { other_song: true, other_owner: false };
        assert_eq!(place(&catalog, &song("Bo/Two/b", "Café/01.flac"), told).1, Some(1));
    }

    #[test]
    fn track_of_another_owner_is_replaced_only_if_it_is_the_one_in_sight() {
        let of = |mount: &str, file: &str| Track { mount: mount.parse().ok(), ..song(file, "id.wav") };
        for (owners, mount, id) in [
            (&["-"][..], "/a", Some(1)),
            (&["-", "/a"], "/a", Some(2)),
            (&["/b"], "/a", None),
            (&["/b"], "-", Some(1)),
            (&["/a", "/b"], "-", None),
        ] {
            let owner = |name: &str| if name == "-" { String::new() } else { name.to_owned() };
            let catalog = station(&Vec::from_iter(owners.iter().map(|it| of(&owner(it), "//a"))), &[]);
            let file = of(&owner(mount), "//b");
            assert_eq!(place(&catalog, &file, Replacing { other_song: false, other_owner: true }).1, id, "{owners:?}");
            assert_eq!(place(&catalog, &file, Replacing::default()).1, id.filter(|_| owners.contains(&mount)));
        }
    }

    #[test]
    fn deleted_track_returns_with_its_song_or_its_only_file() {
        let deleted = [song("Ann/One/a", "1.mp3"), song("Ann/One/b", "1.mp3"), song("Bo/Two/c", "2.mp3")];
        let catalog = station(&[song("Bo/Two/c", "copy.mp3")], &deleted);
        for (file, path, id) in [
            ("Ann/One/d", "1.mp3", Some(102)),
            ("Cy/Three/d", "1.mp3", None),
            ("Ann/One/a", "moved.mp3", Some(101)),
            ("Bo/Two/c", "2.mp3", Some(103)),
            ("Bo/Two/c", "third.mp3", None),
        ] {
            assert_eq!(place(&catalog, &song(file, path), Replacing::default()), (path.into(), id), "{file} at {path}");
        }
    }
}
