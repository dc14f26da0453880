//! The `library` commands.

mod edit;
mod file_kind;
mod moves;
mod sync;
pub(super) mod sync_summary;
mod upload;
pub(super) mod upload_summary;
mod walk;

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use autoradio_machine::{MountName, library::Track};
use autoradio_proto::admin::{
    DeleteTracksRequest, DeleteUnfinishedRequest, ListFoldersRequest, ListMissingRequest, ListTracksRequest,
    ListUnfinishedRequest, TRACKS_PER_CALL_MAX, TRACKS_PER_CHANGE_MAX, TrackInfo, UploadTrackRequest,
    library_client::LibraryClient,
};
use autoradio_text::InvalidValue;
use clap::{Args, Subcommand};
use serde_json::json;
use tonic::Status;

pub(crate) use self::{
    upload::transfer::{CHUNK_TIMEOUT, Chunk, Destination, Transfer, TransferError, sha256},
    walk::library_path,
};
use super::{json, render};
use crate::{
    base::{
        confirm, consent, duration,
        error::{CliError, Effect},
        exit::Exit,
        session::{Connection, Outcome, Session},
    },
    undo::{self, Purge},
};

pub(crate) type Library = LibraryClient<Connection>;

/// The least time that `library missing` may take. It lists the files of every node and of the archive.
const MISSING_TIMEOUT: Duration = Duration::from_secs(120);

/// The least time that a change of many tracks may take. The node makes a large one in many steps.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(300);

const SORT_KEYS: [&str; 8] = ["path", "artist", "title", "album", "genre", "year", "length", "added"];

/// Subcommands of `library`.
#[derive(Debug, Subcommand)]
pub(crate) enum LibraryCommand {
    /// Upload audio files and folders. A file replaces the audio of the track at its path, unless it is another song. An
    /// interrupted upload resumes when you repeat the command
    Add {
        /// Audio files of up to 4 GiB, or folders. A folder keeps its name in the library. Hidden files, pictures and
        /// text files in it are passed over
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
        /// The mount that the tracks belong to [default: all mounts share them]
        #[arg(long, value_parser = MountName::parse)]
        mount: Option<MountName>,
        /// The library's folder in which to put the files and folders
        #[arg(long, value_parser = parse_folder)]
        folder: Option<String>,
        /// Wait up to this long, such as 10m, until every track has a second copy; fail if one has none by then
        #[arg(long, value_name = "TIME", value_parser = duration::parse_limit)]
        wait: Option<Duration>,
        /// Replace a track even by a file with another artist and title [default: keep both]
        #[arg(long)]
        replace: bool,
    },
    /// Make a folder of the library match a local folder: upload new and changed files, follow moves, and move the
    /// tracks of deleted files to the bin
    Sync(sync::SyncArgs),
    /// List the tracks and episodes whose audio is on no reachable node; exits with 1 if there are any
    Missing,
    /// List the uploads and edits that have not finished, with the disk space that they use
    Unfinished,
    /// Stop unfinished uploads or edits, and delete their files
    Discard {
        /// Their ids, as shown by library unfinished
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// List or search the tracks
    List {
        /// Words that must all occur in a track's tags or path
        search: Vec<String>,
        /// List only this folder and its subfolders
        #[arg(long, value_parser = parse_folder)]
        folder: Option<String>,
        /// List only this playlist's tracks, in its order
        #[arg(long, value_name = "NAME")]
        playlist: Option<String>,
        /// List only the tracks that belong to this mount; "" lists the shared ones
        #[arg(long)]
        mount: Option<String>,
        /// Sort by path, artist, title, album, genre, year, length or added; a leading - reverses the order
        #[arg(long, value_name = "KEY", allow_hyphen_values = true, value_parser = parse_sort)]
        sort: Option<String>,
    },
    /// List the subfolders of a folder, with their numbers of tracks
    Folders {
        /// A folder of the library [default: the top]
        #[arg(value_parser = parse_folder)]
        folder: Option<String>,
        /// Count only the tracks that belong to this mount; "" counts the shared ones
        #[arg(long)]
        mount: Option<String>,
    },
    /// Change the tags, cue points, cover or mount of tracks; an empty value removes a tag
    #[command(args = consent::options())]
    Edit(Box<edit::EditArgs>),
    /// Move or rename tracks and folders. They stay in their playlists
    #[command(args = consent::options())]
    Move(moves::MoveArgs),
    /// Move tracks to the bin, which takes them out of all playlists
    #[command(arg = consent::dry_run())]
    Delete(DeleteArgs),
}

/// The tracks that a command changes.
#[derive(Debug, Args)]
struct Selection {
    /// The tracks' ids or paths, as shown by library list
    #[arg(value_name = "TRACK", required_unless_present = "folder", conflicts_with = "folder")]
    tracks: Vec<String>,
    /// All tracks in this folder and its subfolders; / is the whole library
    #[arg(long, value_parser = parse_folder)]
    folder: Option<String>,
    /// Only the tracks that belong to this mount; "" selects the shared ones
    #[arg(long)]
    mount: Option<String>,
}

/// The arguments of `library delete`.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    purge: Purge,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Parses a folder of the library. The whole library is typed as `/`, so that an unset shell variable cannot select it.
pub(crate) fn parse_folder(text: &str) -> Result<String, InvalidValue> {
    match text.trim_matches('/') {
        "" if !text.is_empty() => Ok(String::new()),
        folder => Track::check_path(folder).map(|()| folder.to_owned()),
    }
}

fn parse_sort(text: &str) -> Result<String, String> {
    if SORT_KEYS.contains(&text.strip_prefix('-').unwrap_or(text)) {
        return Ok(text.into());
    }
    Err(format!("give one of {}", SORT_KEYS.join(", ")))
}

/// Names a command in an error message, with what its earlier calls have done.
fn after(what: &str, count: usize, verb: &str) -> String {
    if count == 0 { what.into() } else { format!("{what} (after {count} tracks were {verb})") }
}

impl Session {
    pub(crate) async fn library(&self, command: &LibraryCommand) -> Result<Outcome, CliError> {
        match command {
            LibraryCommand::Add { paths, mount, folder, wait, replace } => {
                let mount = mount.as_ref().map(ToString::to_string).unwrap_or_default();
                let place = UploadTrackRequest { mount, replace: *replace, ..UploadTrackRequest::default() };
                self.add_tracks(paths, &place, folder.as_deref().unwrap_or_default(), *wait).await
            }
            LibraryCommand::Missing => {
                let session = Self { timeout: self.timeout.max(MISSING_TIMEOUT), ..self.clone() };
                let call = async |mut library: Library| library.list_missing(ListMissingRequest {}).await;
                let reply = session.call("library missing", Effect::Reads, call).await?;
                let to_json =
                    || json!({"items": undo::json::items(&reply.items), "unreachable_nodes": reply.unreachable_nodes});
                let outcome = self.format_outcome(|| undo::render::missing_audio(&reply, self.style), to_json);
                Ok(Outcome { exit: if reply.items.is_empty() { Exit::Ok } else { Exit::Failed }, ..outcome })
            }
            LibraryCommand::Unfinished => {
                let call = async |mut library: Library| library.list_unfinished(ListUnfinishedRequest {}).await;
                let list = self.call("library unfinished", Effect::Reads, call).await?;
                Ok(self.format_outcome(|| render::unfinished(&list, self.style), || json!(list)))
            }
            LibraryCommand::Discard { ids } => {
                let request = DeleteUnfinishedRequest { ids: ids.clone() };
                let call = async |mut library: Library| library.delete_unfinished(request).await;
                let list = self.call("library discard", Effect::Changes, call).await?;
                let is_whole = ids.iter().all(|id| list.items.iter().any(|item| item.id == *id));
                let outcome = self.format_outcome(|| render::discarded(&list, ids), || json!(list));
                Ok(Outcome { exit: if is_whole { Exit::Ok } else { Exit::Failed }, ..outcome })
            }
            LibraryCommand::List { search, folder, playlist, mount, sort } => {
                let request = ListTracksRequest {
                    search: search.join(" "),
                    folder: folder.clone().unwrap_or_default(),
                    playlist: playlist.clone().unwrap_or_default(),
                    mount: mount.clone(),
                    ..ListTracksRequest::default()
                };
                let is_filtered = request != ListTracksRequest::default();
                let request = ListTracksRequest { sort: sort.clone().unwrap_or_default(), ..request };
                let tracks = self.list_tracks("library list", request).await?;
                let to_text = || render::tracks(&tracks, is_filtered, self.style);
                Ok(self.format_outcome(to_text, || json!({"tracks": json::tracks(&tracks)})))
            }
            LibraryCommand::Folders { folder, mount } => {
                let request = ListFoldersRequest { folder: folder.clone().unwrap_or_default(), mount: mount.clone() };
                let call = async |mut library: Library| library.list_folders(request).await;
                let reply = self.call("library folders", Effect::Reads, call).await?;
                let to_json = || json!({"folders": json::folders(&reply.folders), "total": reply.total});
                Ok(self.format_outcome(|| render::folders(&reply, self.style), to_json))
            }
            LibraryCommand::Sync(args) => self.sync_library(args).await,
            LibraryCommand::Edit(args) => self.edit_tracks(args).await,
            LibraryCommand::Move(args) => self.move_tracks(args).await,
            LibraryCommand::Delete(args) => self.delete_tracks(args).await,
        }
    }

    fn for_many_tracks(&self) -> Self {
        Self { timeout: self.timeout.max(CHANGE_TIMEOUT), ..self.clone() }
    }

    /// Fetches all pages of a listing.
    pub(crate) async fn list_tracks(&self, what: &str, request: ListTracksRequest) -> Result<Vec<TrackInfo>, CliError> {
        let mut tracks = Vec::new();
        loop {
            let request = ListTracksRequest {
                offset: tracks.len().try_into().unwrap_or(u32::MAX),
                fills_reply: true,
                ..request.clone()
            };
            let call = async |mut library: Library| library.list_tracks(request).await;
            let page = self.call(what, Effect::Reads, call).await?;
            let is_last = page.tracks.is_empty() || tracks.len() + page.tracks.len() >= page.total as usize;
            tracks.extend(page.tracks);
            if is_last {
                return Ok(tracks);
            }
        }
    }

    /// Counts the tracks in a folder and its subfolders.
    async fn count_tracks(&self, what: &str, folder: &str, mount: Option<&str>) -> Result<u32, CliError> {
        let (folder, mount) = (folder.into(), mount.map(Into::into));
        let request = ListTracksRequest { folder, mount, limit: 1, ..ListTracksRequest::default() };
        Ok(self.call(what, Effect::Reads, async |mut library: Library| library.list_tracks(request).await).await?.total)
    }

    /// Lists each selected track once. Fails if there is none.
    async fn select_tracks(&self, what: &str, selection: &Selection) -> Result<Vec<TrackInfo>, CliError> {
        let (mut tracks, mut seen) = (Vec::new(), BTreeSet::new());
        let whole_folder = selection.folder.is_some().then_some(&[][..]);
        for names in selection.tracks.chunks(TRACKS_PER_CALL_MAX).chain(whole_folder) {
            let (folder, mount) = (selection.folder.clone().unwrap_or_default(), selection.mount.clone());
            let request = ListTracksRequest { tracks: names.to_vec(), folder, mount, ..ListTracksRequest::default() };
            tracks.extend(self.list_tracks(what, request).await?.into_iter().filter(|it| seen.insert(it.id.clone())));
        }
        if tracks.is_empty() {
            let status = Status::not_found("no track matches; see radioctl library list");
            return Err(CliError::Rejected { what: what.into(), status });
        }
        Ok(tracks)
    }

    async fn delete_tracks(&self, args: &DeleteArgs) -> Result<Outcome, CliError> {
        const WHAT: &str = "library delete";
        let folder = args.selection.folder.clone().unwrap_or_default();
        let tracks = self.select_tracks(WHAT, &args.selection).await?;
        let question = render::deletion_question(&tracks, &folder) + args.purge.warning();
        confirm::ask(WHAT.into(), &question, args.yes || !self.must_ask())?;
        let (mut deleted, mut bin_ids) = (Vec::new(), Vec::new());
        for batch in tracks.chunks(TRACKS_PER_CHANGE_MAX) {
            let request = DeleteTracksRequest { tracks: batch.iter().map(|track| track.id.clone()).collect() };
            let call = async |mut library: Library| library.delete_tracks(request).await;
            let reply =
                self.for_many_tracks().call(&after(WHAT, deleted.len(), "deleted"), Effect::Changes, call).await?;
            deleted.extend(reply.deleted);
            bin_ids.extend(reply.bin_ids);
        }
        let undo = self.after_deletion(&bin_ids, args.purge).await?;
        Ok(self
            .format_outcome(|| render::deleted_tracks(&deleted) + &undo, || json!({"deleted": json::tracks(&deleted)})))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slash_names_the_whole_library() {
        let parsed = ["/", "/Jazz/Old/", "", "../Jazz"].map(|text| parse_folder(text).ok());
        assert_eq!(parsed, [Some(String::new()), Some("Jazz/Old".into()), None, None]);
    }
}
