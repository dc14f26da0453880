//! `library move`: moves and renames tracks and folders.

use std::time::Duration;

use autoradio_proto::admin::{MoveFolderReply, MoveFolderRequest, TrackEdit, TrackInfo};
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

/// The least time that moving a folder may take. The node moves a large one in many steps.
const FOLDER_TIMEOUT: Duration = Duration::from_secs(300);

/// The arguments of `library move`.
#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    /// Folders of the library, or the ids or paths of tracks
    #[arg(required = true, value_name = "SOURCE")]
    sources: Vec<String>,
    /// The folder to move them into; / is the top. For a single folder, or a single track and a name such as One.mp3,
    /// it is the new path, unless it ends with /
    destination: String,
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
        let (mut moved, mut warnings) = (0, Vec::new());
        if !tracks.is_empty() {
            let selection = Selection { tracks, folder: None, mount: None };
            let is_renaming = is_new_path && file_kind::is_audio(&destination);
            let found = self.select_tracks(WHAT, &selection).await?;
            for (ids, edit) in edits(found, &selection.tracks, &destination, is_renaming) {
                let reply = self.apply_edit(&after(WHAT, moved, "moved"), &ids, &edit).await?;
                moved += reply.tracks.len();
                warnings.extend(reply.warnings);
            }
        }
        for folder in folders {
            let to = if is_new_path { destination.clone() } else { inside(&destination, &folder) };
            let reply = self.move_folder(&after(WHAT, moved, "moved"), &folder, &to).await?;
            moved += reply.tracks as usize;
            warnings.extend(reply.warnings);
        }
        self.warn(&warnings)?;
        Ok(self.format_outcome(
            || render::changed_tracks("Moved", moved),
            || json!({"moved": moved, "warnings": warnings}),
        ))
    }

    pub(super) async fn move_folder(&self, what: &str, folder: &str, to: &str) -> Result<MoveFolderReply, CliError> {
        let session = Self { timeout: self.timeout.max(FOLDER_TIMEOUT), ..self.clone() };
        let request = MoveFolderRequest { folder: folder.into(), to: Some(to.into()), mount: None };
        session.call(what, Effect::Changes, async |mut library: Library| library.move_folder(request).await).await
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
