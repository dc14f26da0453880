//! Decides how stored audio enters the index. This module does no IO.

use autoradio_machine::{
    Catalog,
    library::{LibraryWrite, Track, TrackId},
};
use autoradio_text::unicode;

use crate::{
    TrackIndex, UNDO_MS, choices,
    destination::{Content, Destination},
};

/// The track after an upload to it. It has the upload's path too, if there is room for that. A person's file never
/// expires.
pub(crate) fn with_upload(track: &Track, content: &Content) -> Track {
    let mut track = track.clone();
    if !track.has_path(&content.path) && track.paths.len() < Track::PATHS_MAX {
        track.paths.push(content.path.clone());
    }
    track.expires_ms = None;
    track
}

/// Whether nothing is lost if `copy`, which has split from `original`, becomes a part of it again.
fn can_rejoin(copy: &Track, original: &Track) -> bool {
    // The cover that it took over was stored before its audio.
    let has_own_cover = copy.cover.is_some_and(|cover| cover.added_ms > copy.added_ms);
    !(copy.follows_path || original.follows_path || has_own_cover)
        && (&copy.edited, copy.cues) == (&original.edited, original.cues)
        && copy.tags.differences(&original.tags).all(|tag| !copy.edited.contains(&tag))
        && copy.paths.len() + original.paths.len() <= Track::PATHS_MAX
}

/// Stored audio that is about to enter the index.
pub(crate) struct Publication<'a> {
    pub(crate) content: &'a Content,
    /// The track for which the audio was stored.
    pub(crate) id: TrackId,
    /// The track as the file describes it.
    pub(crate) new: &'a Track,
}

impl Publication<'_> {
    /// `None` if the file now belongs to another track.
    pub(crate) fn add_to(
        &self,
        mut write: LibraryWrite,
        catalog: &Catalog,
        index: &mut TrackIndex,
    ) -> Option<LibraryWrite> {
        let changes = self.changes(catalog, index)?;
        if let Some(old) = catalog.library.tracks.get(&self.id)
            && self.content.destination(catalog, index) == Destination::Known(self.id)
        {
            write = write.discard(old.audio(self.id), Some(self.new.added_ms + UNDO_MS));
        }
        Some(changes.into_iter().fold(write, |write, (id, track)| match track {
            Some(track) => write.track(id, &track),
            None => write.move_track_to_bin(id),
        }))
    }

    /// The tracks to write, and to delete.
    fn changes(&self, catalog: &Catalog, index: &mut TrackIndex) -> Option<Vec<(TrackId, Option<Track>)>> {
        let (id, new, tracks) = (self.id, self.new, &catalog.library.tracks);
        let mut changes = Vec::new();
        let track = match Some(self.content.destination(catalog, index)).filter(|it| it.id() == id)? {
            Destination::New(_) => new.clone(),
            // The same file comes again if the track has lost its audio, or was added twice at the same time.
            Destination::Known(_) => {
                let old = tracks.get(&id)?;
                Track { cover: old.cover, follows_path: old.follows_path, ..old.with_file_of(new) }
            }
            Destination::Replace(_) => {
                let mut track =
                    Track { paths: new.paths.clone(), is_replaced: true, ..tracks.get(&id)?.with_file_of(new) };
                // Retagging a song that lies in several places splits it, until the last file has changed too.
                for (copy_id, copy) in index.with_hash(&catalog.library, new.mount.as_ref(), &new.sha256) {
                    let is_chosen = || !choices(catalog, new.added_ms, |chosen| chosen == copy_id).is_empty();
                    if copy.split_from == Some(id) && can_rejoin(copy, &track) && !is_chosen() {
                        track.paths.extend(copy.paths.iter().cloned());
                        changes.push((copy_id, None));
                    }
                }
                track
            }
            Destination::Split { from, .. } => {
                let old: &Track = tracks.get(&from)?;
                let paths = old.paths.iter().filter(|path| !unicode::is_same(path, new.path())).cloned().collect();
                changes.push((from, Some(Track { paths, ..old.clone() })));
                // Edits, like playlists, stay with the recording.
                let track = match old.sounds_like(new) {
                    true => Track { paths: new.paths.clone(), cover: new.cover, ..old.with_file_of(new) },
                    false => Track { follows_path: true, ..new.clone() },
                };
                Track { split_from: Some(from), ..track }
            }
        };
        changes.push((id, Some(with_upload(&track, self.content))));
        Some(changes)
    }
}

#[cfg(test)]
mod tests;
