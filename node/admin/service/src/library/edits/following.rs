//! Keeps moved tracks in their playlists, and deleted items in their folders. This module does no IO.

use std::{collections::BTreeSet, iter, sync::Arc};

use autoradio_machine::{
    bin::{BinEntry, Item},
    library::{Library, Members, Playlist, Track, TrackId},
};
use autoradio_proto::failure;
use autoradio_text::unicode;
use tonic::Status;

use super::{Changes, Edit, Target, Visible, join};

fn members(library: &Library, playlist: &Playlist, now_ms: u64) -> Vec<TrackId> {
    Members::among(library, iter::empty(), now_ms).of(playlist, now_ms).into_iter().map(|(id, _)| id).collect()
}

impl Edit {
    fn leaves_playlists(&self) -> bool {
        match self {
            Self::Fields { edit, .. } => edit.leave_playlists == Some(true),
            Self::Folder { leaves_playlists, .. } => *leaves_playlists,
            Self::Cover { .. } | Self::Delete => true,
        }
    }

    /// The playlist with the new paths of its folders, and with the tracks that it keeps. A folder that is dissolved
    /// into the top of the library stays as it is, because the playlist would otherwise get all tracks.
    pub(super) fn follow(&self, playlist: &Playlist, kept: &[TrackId]) -> Playlist {
        let (chosen, mut playlist) = (BTreeSet::from_iter(&playlist.tracks), playlist.clone());
        playlist.tracks.extend(kept.iter().filter(|id| !chosen.contains(id)));
        let Self::Folder { from, to: Some(to), .. } = self else { return playlist };
        for folder in playlist.folders.iter_mut().filter(|folder| !folder.is_empty()) {
            if let Some(rest) = Track::path_below(folder, from) {
                *folder = join(to, rest);
            } else if unicode::is_same(folder, from) && !to.is_empty() {
                *folder = unicode::composed(to).into();
            }
        }
        playlist
    }

    /// The playlists that must change so that they go on playing the moved tracks.
    pub(super) fn following_playlists(
        &self,
        visible: &Visible,
        changes: &Changes<'_>,
        now_ms: u64,
    ) -> Result<Vec<Target>, Status> {
        let (mut before, mut moved, mut targets) = (Library::default(), Library::default(), Vec::new());
        for (id, (old, new)) in changes {
            before.tracks.insert(*id, Arc::new(Track::clone(old)));
            moved.tracks.insert(*id, Arc::new(Track { paths: new.paths.clone(), ..Track::clone(old) }));
        }
        for (name, playlist) in
            visible.catalog.library.playlists.iter().filter(|(_, it)| visible.shows(it.mount.as_ref()))
        {
            // A playlist of another mount may list a folder of the same name.
            let is_affected = |track: &Arc<Track>| {
                track.is_usable_by(playlist.mount.as_ref())
                    && playlist.folders.iter().any(|it| track.path_in(it).is_some())
            };
            if !before.tracks.values().any(is_affected) {
                continue;
            }
            let staying = BTreeSet::from_iter(members(&moved, &self.follow(playlist, &[]), now_ms));
            let mut kept = members(&before, playlist, now_ms);
            kept.retain(|id| !self.leaves_playlists() && !staying.contains(id));
            let followed = self.follow(playlist, &kept);
            if followed != **playlist {
                followed
                    .check()
                    .map_err(|error| failure::invalid(error.within(format_args!("the playlist {name}"))))?;
                targets.push(Target::Playlist(name.clone(), kept));
            }
        }
        Ok(targets)
    }

    /// A deleted track or playlist with the new path of its folder. `None` if it does not change.
    pub(super) fn follow_in_bin(&self, entry: &BinEntry) -> Option<BinEntry> {
        let Self::Folder { from, to: Some(to), includes_bin: true, .. } = self else { return None };
        let item = match &entry.item {
            // The playlists of a dissolved folder still list it.
            Item::Track { id, track } if !to.is_empty() && track.path_in(from).is_some() => {
                let moved =
                    |path: &String| Track::path_below(path, from).map_or_else(|| path.clone(), |rest| join(to, rest));
                let track = Track { paths: track.paths.iter().map(moved).collect(), ..Track::clone(track) };
                track.check().ok().map(|()| Item::Track { id: *id, track: Arc::new(track) })?
            }
            Item::Playlist { name, playlist } => {
                Item::Playlist { name: name.clone(), playlist: Arc::new(self.follow(playlist, &[])) }
            }
            _ => return None,
        };
        (item != entry.item).then(|| BinEntry { item, ..entry.clone() })
    }
}
