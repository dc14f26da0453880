//! Decides how stored audio enters the index. This module does no IO.

use autoradio_machine::{
    Catalog, Command,
    bin::BinWrite,
    library::{LibraryWrite, Tag, Track},
};
use autoradio_text::unicode;

use crate::{
    UNDO_MS,
    destination::{Content, Destination, Effect, is_other_song},
    release_cover,
};

/// Stored audio that is about to enter the index.
pub(crate) struct Publication<'a> {
    pub(crate) content: &'a Content,
    pub(crate) destination: &'a Destination,
    /// The track as the file describes it.
    pub(crate) new: &'a Track,
}

/// The track with another file.
fn replaced(old: &Track, file: &Track) -> Track {
    let mut old = old.clone();
    // A report must not credit one song for another.
    if is_other_song(&old, file) && !old.edited.contains(&Tag::Artist) && !old.edited.contains(&Tag::Title) {
        old.edited.retain(|tag| *tag == Tag::Genre);
    }
    Track { is_replaced: true, ..old.with_file_of(file) }
}

impl Publication<'_> {
    /// `None` if the track that the destination names is gone.
    pub(crate) fn command(&self, mut write: LibraryWrite, catalog: &Catalog) -> Option<Command> {
        let (Destination { id, path, effect }, new) = (self.destination, self.new);
        let (tracks, paths, discard_ms) = (&catalog.library.tracks, vec![path.clone()], new.added_ms + UNDO_MS);
        let track = match effect {
            Effect::New => Track { paths, ..new.clone() },
            // The same file comes again if the track has lost its audio, or was added twice at the same time.
            Effect::Known => {
                let old = tracks.get(id)?;
                write = write.discard(old.audio(*id), Some(discard_ms));
                Track { cover: old.cover, follows_path: old.follows_path, ..old.with_file_of(new) }
            }
            Effect::Replace => Track { paths, ..replaced(tracks.get(id)?, new) },
            Effect::Split(from) => {
                let old: &Track = tracks.get(from)?;
                let others = old.paths.iter().filter(|other| !unicode::is_same(other, path)).cloned().collect();
                write = write.track(*from, &Track { paths: others, ..old.clone() });
                Track { paths, cover: None, ..replaced(old, new) }
            }
            Effect::Return(entry, old) if self.content.is_in(*id, old) && old.paths.len() == 1 => {
                let track = Track { paths, cover: old.cover, follows_path: old.follows_path, ..old.with_file_of(new) };
                let write = write.track(*id, &track).discard(old.audio(*id), Some(discard_ms));
                let write = release_cover(write, catalog, old.cover_audio(*id), Some(&track), &[*entry], discard_ms);
                return Some(Command::Bin(Box::new(BinWrite::new(write, None, &[*entry]))));
            }
            // The entry stays, as an earlier version.
            Effect::Return(_, old) => Track { paths, ..replaced(old, new) },
        };
        Some(Command::Library(write.track(*id, &track)))
    }
}
