//! `library move`: moves and renames tracks and folders.

use autoradio_proto::{
    admin::{MoveFolderReply, MoveFolderRequest, TrackEdit, TrackInfo},
    consent::{Consent, Consequences},
};
use autoradio_text::unicode;
use clap::Args;
use serde_json::json;

use super::{Library, Selection, after, file_kind, parse_folder};
use crate::{
    base::{
        error::{CliError, Effect},
        session::{Outcome, Session},
    },
    programme::render,
};

const WHAT: &str = "library move";

/// The arguments of `library move`.
#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    /// Folders of the library, or the ids or paths of tracks
    #[arg(required = true, value_name = "SOURCE")]
    sources: Vec<String>,
    /// The folder to move them into; / is the top. For a single folder, or a single track and a name such as One.mp3,
    /// it is the new path, unless it ends with /
    destination: String,
    /// Let the tracks leave the playlists that have them through their old folder [default: the playlists keep them]
    #[arg(long)]
    leave_playlists: bool,
}

/// One call of a move.
enum Part {
    Tracks(Vec<String>, Box<TrackEdit>),
    Folder(MoveFolderRequest),
}

impl Session {
    pub(super) async fn move_tracks(&self, args: &MoveArgs) -> Result<Outcome, CliError> {
        let destination = parse_folder(&args.destination).map_err(|error| CliError::Usage(error.to_string()))?;
        let is_new_path = args.sources.len() == 1 && !args.destination.ends_with('/');
        let (mut folders, mut tracks) = (Vec::new(), Vec::new());
        for source in &args.sources {
            match parse_folder(source) {
                Ok(folder) if self.count_tracks(WHAT, &folder, None).await? > 0 => folders.push(folder),
                _ => tracks.push(source.clone()),
            }
        }
        let (mut parts, leave_playlists) = (Vec::new(), args.leave_playlists);
        if !tracks.is_empty() {
            let selection = Selection { tracks, folder: None, mount: None };
            let is_renaming = is_new_path && file_kind::is_audio(&destination);
            let found = self.select_tracks(WHAT, &selection).await?;
            for (ids, edit) in edits(found, &selection.tracks, &destination, is_renaming) {
                parts.push(Part::Tracks(ids, Box::new(TrackEdit { leave_playlists: Some(leave_playlists), ..edit })));
            }
        }
        for folder in folders {
            let to = Some(if is_new_path { destination.clone() } else { inside(&destination, &folder) });
            parts.push(Part::Folder(MoveFolderRequest { folder, to, mount: None, leave_playlists }));
        }
        if parts.len() > 1 && matches!(self.consent, Consent::Ask | Consent::DryRun) {
            self.check_parts(&parts).await?;
        }
        let mut moved = 0;
        for part in &parts {
            moved += self.move_part(&after(WHAT, moved, "moved"), part).await?;
        }
        Ok(self.format_outcome(|| render::changed_tracks("Moved", moved), || json!({"moved": moved, "warnings": []})))
    }

    /// Rejects a move in several calls as the node rejects one call, so that the question comes before all of them.
    async fn check_parts(&self, parts: &[Part]) -> Result<(), CliError> {
        let (session, mut all) = (self.with_consent(Consent::DryRun), Consequences::default());
        session.check_dry_run().await?;
        for part in parts {
            if let Err(error) = session.move_part(WHAT, part).await {
                let Consequences { sentences, is_grave } = error.consequences().ok_or(error)?;
                all.sentences.extend(sentences);
                all.is_grave |= is_grave;
            }
        }
        if self.consent.covers(&all) {
            Ok(())
        } else {
            Err(CliError::Rejected { what: WHAT.into(), status: all.into_status() })
        }
    }

    /// Returns the number of moved tracks.
    async fn move_part(&self, what: &str, part: &Part) -> Result<usize, CliError> {
        Ok(match part {
            Part::Tracks(ids, edit) => self.apply_edit(what, ids, edit).await?.tracks.len(),
            Part::Folder(request) => self.move_folder(what, request.clone()).await?.tracks as usize,
        })
    }

    pub(super) async fn move_folder(
        &self,
        what: &str,
        request: MoveFolderRequest,
    ) -> Result<MoveFolderReply, CliError> {
        let call = async |mut library: Library| library.move_folder(request).await;
        self.for_many_tracks().call(what, Effect::Changes, call).await
    }
}

/// The edits that move tracks to `destination`, which is a folder unless `is_renaming`. A track that lies in several
/// places leaves only those that `sources` name, or else its first.
fn edits(
    tracks: Vec<TrackInfo>,
    sources: &[String],
    destination: &str,
    is_renaming: bool,
) -> Vec<(Vec<String>, TrackEdit)> {
    let ending = |path: &str| unicode::composed(&format!("/{path}").to_lowercase()).into_owned();
    let endings = Vec::from_iter(sources.iter().map(|source| ending(source)));
    let (mut edits, mut together) = (Vec::new(), Vec::new());
    for TrackInfo { id, mut paths, .. } in tracks {
        if paths.len() == 1 && !is_renaming {
            together.push(id);
            continue;
        }
        let is_named = Vec::from_iter(paths.iter().map(|path| endings.iter().any(|it| ending(path).ends_with(it))));
        for (index, path) in paths.iter_mut().enumerate() {
            if is_named[index] || (index == 0 && !is_named.contains(&true)) {
                *path = if is_renaming { destination.into() } else { inside(destination, path) };
            }
        }
        edits.push((vec![id], TrackEdit { paths, ..TrackEdit::default() }));
    }
    if !together.is_empty() {
        edits.push((together, TrackEdit { folder: Some(destination.into()), ..TrackEdit::default() }));
    }
    edits
}

/// The path of a track or a folder after it has moved into `parent`.
fn inside(parent: &str, path: &str) -> String {
    let name = path.rsplit('/').next().unwrap_or_default();
    format!("{parent}/{name}").trim_matches('/').into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn track_in_two_places_leaves_only_the_named_one() {
        let track = TrackInfo { paths: vec!["Jazz/1.mp3".into(), "Best/One.mp3".into()], ..TrackInfo::default() };
        let paths = |source: &str, to, is_renaming| {
            edits(vec![track.clone()], &[source.into()], to, is_renaming).remove(0).1.paths
        };
        assert_eq!(paths("one.mp3", "Old", false), ["Jazz/1.mp3", "Old/One.mp3"]);
        assert_eq!(paths("5f0c2a9e41d7b386", "2.mp3", true), ["2.mp3", "Best/One.mp3"]);
    }

    #[test]
    fn folder_keeps_its_name_inside_another() {
        assert_eq!(
            [inside("Old", "Jazz/Live"), inside("", "Jazz/Live"), inside("Old", "")],
            ["Old/Live", "Live", "Old"]
        );
    }
}
