//! Finds the files whose tracks were given to a mount. A sync of shared tracks must not share them again. This module
//! does no IO.

use std::collections::HashMap;

use autoradio_machine::library::TrackId;
use autoradio_proto::admin::TrackInfo;
use autoradio_text::unicode;

use super::plan::LocalState;
use crate::programme::library::upload_summary::FileNote;

/// Whether a track may have been shared before. One that was uploaded for its mount has an id that shows it, until its
/// file is replaced.
pub(super) fn may_be_given(track: &TrackInfo) -> bool {
    // Further copies of a file get the ids that follow.
    let is_own = |id: TrackId| id.0.wrapping_sub(TrackId::of_file(&track.mount, &track.sha256).0) <= u16::MAX.into();
    !track.mount.is_empty() && !track.id.parse().is_ok_and(is_own)
}

/// Removes the additions that have the path or the content of a given track, and returns a note for each.
pub(super) fn leave_out(additions: &mut Vec<String>, local: &LocalState, given: &[TrackInfo]) -> Vec<FileNote> {
    let paths = given.iter().flat_map(|track| track.paths.iter().map(move |path| (unicode::composed(path), track)));
    let by_path = HashMap::<_, _>::from_iter(paths);
    let by_hash = HashMap::<_, _>::from_iter(given.iter().map(|track| (&track.sha256, track)));
    let by_id = HashMap::<_, _>::from_iter(given.iter().map(|track| (&track.id, track)));
    let find = |path: &String| {
        let hash = local.files.get(path)?;
        let unread = || by_id.get(&TrackId::of_file("", hash).to_string()).filter(|track| track.sha256.is_empty());
        by_path.get(path.as_str()).or_else(|| by_hash.get(hash)).or_else(unread).copied()
    };
    let mut notes = Vec::new();
    additions.retain(|path| {
        let Some(TrackInfo { mount, .. }) = find(path) else { return true };
        let message = format!("its track belongs to {mount}; synchronize it with --mount, or share the track again");
        notes.push(FileNote { file: path.clone(), message });
        false
    });
    notes
}
