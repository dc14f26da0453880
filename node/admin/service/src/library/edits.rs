//! Decides what an edit does to tracks and playlists. This module does no IO.

mod following;
mod giving;

use std::collections::{BTreeMap, BTreeSet};

use autoradio_library::release_cover;
use autoradio_machine::{
    Catalog, MountName,
    bin::BinId,
    library::{Cues, LibraryWrite, PlaylistName, SeparateCover, Tag, Track, TrackId, TrackTags},
};
use autoradio_proto::{admin::TrackEdit, failure};
use autoradio_text::{Action, InvalidValue, Tags, advise, invalid, unicode};
use tonic::Status;

use super::{Visible, common_owner, existing_owner, parse_owner};

/// Tracks as they are, and as they will be.
type Changes<'a> = BTreeMap<TrackId, (&'a Track, Track)>;

/// A change that applies to each of some tracks.
#[derive(Clone, Debug)]
pub(super) enum Edit {
    /// `may_share_path` lets a track take a path that another one has, as `EditTrack` did in release 1.0.0.
    Fields { edit: Box<TrackEdit>, may_share_path: bool },
    /// Moves the paths that lie in a folder, or gives their tracks to a mount.
    Folder { from: String, to: Option<String>, mount: Option<String>, leaves_playlists: bool, includes_bin: bool },
    /// Moves the tracks to the bin.
    Delete,
    /// The stored cover of each track. A track that has none here loses its uploaded cover. An unused cover may be
    /// deleted from `discard_ms` on.
    Cover { covers: BTreeMap<TrackId, SeparateCover>, discard_ms: u64 },
}

/// An entry of the index that an edit changes.
#[derive(Clone, Debug)]
pub(super) enum Target {
    /// A playlist, and the moved tracks that it keeps.
    Playlist(PlaylistName, Vec<TrackId>),
    Track(TrackId),
    /// A deleted track or playlist of a folder that moves.
    Binned(BinId),
}

fn join(folder: &str, rest: &str) -> String {
    let folder = folder.trim_matches('/');
    unicode::composed(&if folder.is_empty() { rest.into() } else { format!("{folder}/{rest}") }).into()
}

fn edit_tags(track: &mut Track, edit: &TrackEdit) -> Result<(), InvalidValue> {
    let text =
        |text: &Option<String>| text.as_deref().map(|text| unicode::composed(text.trim()).into()).unwrap_or_default();
    let number = |number: Option<u32>| number.filter(|number| *number != 0);
    let isrc: String = text(&edit.isrc);
    let wanted = TrackTags {
        artist: text(&edit.artist),
        title: text(&edit.title),
        album: text(&edit.album),
        label: text(&edit.label),
        isrc: Tags::clean_isrc(&isrc),
        genre: text(&edit.genre),
        year: number(edit.year),
        track_number: number(edit.track_number),
        composer: text(&edit.composer),
    };
    if wanted.isrc.is_empty() != isrc.is_empty() {
        return Err(invalid!("{isrc:?} is not an ISRC, such as US-RC1-76-07839").in_field("isrc"));
    } else if edit.title.is_some() && wanted.title.is_empty() {
        return Err(invalid!("a track needs a title").in_field("title"));
    }
    let is_given = |tag: &Tag| match tag {
        Tag::Artist => edit.artist.is_some(),
        Tag::Title => edit.title.is_some(),
        Tag::Album => edit.album.is_some(),
        Tag::Label => edit.label.is_some(),
        Tag::Isrc => edit.isrc.is_some(),
        Tag::Genre => edit.genre.is_some(),
        Tag::Year => edit.year.is_some(),
        Tag::TrackNumber => edit.track_number.is_some(),
        Tag::Composer => edit.composer.is_some(),
    };
    // A form sends its unchanged fields too. Those go on following the file.
    for tag in Vec::from_iter(track.tags.differences(&wanted).filter(is_given)) {
        track.tags = track.tags.clone().with(tag, &wanted);
        track.edited.insert(tag);
    }
    Ok(())
}

fn edit_cues(cues: &mut Cues, edit: &TrackEdit) -> Result<(), InvalidValue> {
    for name in &edit.clear {
        match name.as_str() {
            "start_ms" => cues.start_us = None,
            "end_ms" => cues.end_us = None,
            "segue_ms" => cues.segue_us = None,
            "gain_db" => cues.gain_cdb = None,
            _ => {
                return Err(
                    invalid!("cannot clear {name:?}; give start_ms, end_ms, segue_ms or gain_db").in_field("clear")
                );
            }
        }
    }
    for (cue, ms) in
        [(&mut cues.start_us, edit.start_ms), (&mut cues.end_us, edit.end_ms), (&mut cues.segue_us, edit.segue_ms)]
    {
        *cue = ms.map(|ms| ms.saturating_mul(1_000)).or(*cue);
    }
    if let Some(gain_db) = edit.gain_db {
        #[allow(clippy::cast_possible_truncation, reason = "the cast saturates, and the track checks the range")]
        let gain_cdb = if gain_db.is_nan() { i32::MAX } else { (gain_db * 100.0).round() as i32 };
        cues.gain_cdb = Some(gain_cdb).filter(|gain_cdb| *gain_cdb != 0);
    }
    Ok(())
}

fn edited_paths(track: &Track, edit: &TrackEdit) -> Result<Vec<String>, InvalidValue> {
    let composed = |path: &String| unicode::composed(path).into();
    match (&edit.path, &edit.paths[..], &edit.folder) {
        (None, [], None) => Ok(track.paths.clone()),
        (Some(path), [], None) => Ok(vec![composed(path)]),
        (None, paths, None) => Ok(paths.iter().map(composed).collect()),
        (None, [], Some(folder)) => Ok(vec![join(folder, track.path().rsplit('/').next().unwrap_or_default())]),
        _ => Err(invalid!("give only one of path, paths and folder").in_field("path")),
    }
}

impl Edit {
    fn apply(&self, catalog: &Catalog, id: TrackId, old: &Track) -> Result<Track, Status> {
        let mut track = old.clone();
        let in_track = |error: InvalidValue| failure::invalid(error.within(old.path()));
        let mount = match self {
            Self::Fields { edit, .. } => {
                edit_tags(&mut track, edit)
                    .and_then(|()| edit_cues(&mut track.cues, edit))
                    .map_err(failure::invalid)?;
                track.paths = edited_paths(old, edit).map_err(failure::invalid)?;
                edit.mount.as_deref()
            }
            Self::Folder { from, to, mount, .. } => {
                let moved = |path: &String| Some(join(to.as_ref()?, Track::path_below(path, from)?));
                track.paths = old.paths.iter().map(|path| moved(path).unwrap_or_else(|| path.clone())).collect();
                mount.as_deref()
            }
            Self::Cover { covers, .. } => {
                track.cover = covers.get(&id).copied().or(old.cover.filter(|cover| !cover.is_uploaded));
                None
            }
            Self::Delete => None,
        };
        if let Some(mount) = mount {
            track.mount = existing_owner(catalog, mount)?;
        }
        let mut seen = BTreeSet::new();
        track.paths.retain(|path| seen.insert(unicode::composed(path).into_owned()));
        track.check().map_err(in_track)?;
        Ok(track)
    }

    /// The mount whose operators may make the edit; `None` if it needs the permission for all mounts.
    pub(super) fn owner(&self, catalog: &Catalog, ids: &[TrackId]) -> Result<Option<MountName>, Status> {
        let new = match self {
            Self::Fields { edit, .. } => edit.mount.as_deref(),
            Self::Folder { mount, .. } => mount.as_deref(),
            Self::Cover { .. } | Self::Delete => None,
        };
        let new = new.map(parse_owner).transpose()?;
        let old = ids.iter().filter_map(|id| catalog.library.tracks.get(id)).map(|track| &track.mount);
        Ok(common_owner(old.chain(&new).map(Option::as_ref)))
    }

    /// Checks the edit for all the tracks. Playlists come first, so that they never lack a track in between.
    pub(super) fn plan(&self, visible: &Visible, ids: &[TrackId], now_ms: u64) -> Result<Vec<Target>, Status> {
        if matches!(self, Self::Delete) {
            return Ok(ids.iter().copied().map(Target::Track).collect());
        }
        let catalog = &visible.catalog;
        let mut changes = BTreeMap::new();
        for (id, old) in ids.iter().filter_map(|id| Some((*id, &**catalog.library.tracks.get(id)?))) {
            changes.insert(id, (old, self.apply(catalog, id, old)?));
        }

        changes.retain(|_, (old, new)| *old != new);
        let mut targets = Vec::new();
        if changes.values().any(|(old, new)| (&old.mount, &old.paths) != (&new.mount, &new.paths)) {
            if !matches!(self, Self::Fields { may_share_path: true, .. }) {
                check_places(catalog, &changes)?;
            }
            giving::check(catalog, &changes, now_ms)?;
            targets.extend(self.following_playlists(visible, &changes, now_ms)?);
        }
        targets.extend(changes.keys().copied().map(Target::Track));
        let binned = catalog.bin.entries.iter().take_while(|_| matches!(self, Self::Folder { .. }));
        targets
            .extend(binned.filter(|(_, entry)| self.follow_in_bin(entry).is_some()).map(|(id, _)| Target::Binned(*id)));
        Ok(targets)
    }

    /// The write for as many of the targets as fit into one, and their number.
    pub(super) fn step(
        &self,
        catalog: &Catalog,
        owner: Option<&MountName>,
        targets: &[Target],
    ) -> Result<(LibraryWrite, usize), Status> {
        let (mut write, mut count) = (LibraryWrite::new(owner.cloned(), catalog.revision), 0);
        // An entry may have been given to another mount since the permission was checked.
        let is_own = |mount: &Option<MountName>| owner.is_none() || mount.as_ref() == owner;
        while let Some(target) = targets.get(count).filter(|_| write.has_room()) {
            count += 1;
            match target {
                Target::Playlist(name, kept) => {
                    let Some(old) = catalog.library.playlists.get(name).filter(|it| is_own(&it.mount)) else {
                        continue;
                    };
                    write = write.playlist(name, Some(&self.follow(old, kept)));
                }
                Target::Binned(id) => {
                    let old = catalog.bin.entries.get(id).filter(|it| is_own(&it.item.owner().cloned()));
                    let Some(new) = old.and_then(|old| self.follow_in_bin(old)) else { continue };
                    write = write.binned(*id, &new);
                }
                Target::Track(id) => {
                    let Some(old) = catalog.library.tracks.get(id).filter(|it| is_own(&it.mount)) else { continue };
                    if matches!(self, Self::Delete) {
                        write = write.move_track_to_bin(*id);
                        continue;
                    }
                    let new = self.apply(catalog, *id, old)?;
                    write = write.track(*id, &new);
                    if let Self::Cover { discard_ms, .. } = self {
                        write = release_cover(write, catalog, old.cover_audio(*id), Some(&new), &[], *discard_ms);
                    }
                }
            }
        }
        Ok((write, count))
    }
}

/// Rejects changes that would put two tracks of one mount at one path. An upload could then not tell which to replace.
fn check_places(catalog: &Catalog, changes: &Changes<'_>) -> Result<(), Status> {
    let taken = |path: &str| {
        let error =
            advise!(Action::ListTracks, "another track has the path {path}; rename or delete one of them first");
        Err(failure::exists(error))
    };
    let mut wanted = BTreeMap::new();
    for (id, (old, new)) in changes {
        for path in new.paths.iter().filter(|path| old.mount != new.mount || !old.has_path(path)) {
            if wanted.insert((new.mount.as_ref(), unicode::composed(path)), *id).is_some() {
                return taken(path);
            }
        }
    }
    for (id, track) in catalog.library.tracks.iter().take_while(|_| !wanted.is_empty()) {
        let track = changes.get(id).map_or(&**track, |(_, new)| new);
        let is_wanted =
            |path: &&String| wanted.get(&(track.mount.as_ref(), unicode::composed(path))).is_some_and(|it| it != id);
        if let Some(path) = track.paths.iter().find(is_wanted) {
            return taken(path);
        }
    }
    Ok(())
}
