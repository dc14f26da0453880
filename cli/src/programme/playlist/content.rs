//! Turns the folders, tracks and files on the command line into a playlist's content.

use std::{
    ffi::OsString,
    os::unix::ffi::OsStringExt,
    path::{self, Path, PathBuf},
};

use autoradio_icy::playlist::{self, Location};
use autoradio_machine::library::Playlist;
use autoradio_proto::admin::{ListTracksRequest, PlaylistContent};
use autoradio_text::redact;
use clap::Args;
use percent_encoding::percent_decode_str;
use tonic::{Code, Status};

use crate::{
    base::{
        error::{CliError, Effect},
        input,
        session::Session,
    },
    programme::library::{Library, library_path, parse_folder},
};

#[derive(Debug, Args)]
pub(super) struct ContentArgs {
    /// Folders or tracks of the library, or M3U or PLS files. A local folder stands for its copy in the library. The
    /// tracks play first, and then the folders
    #[arg(value_name = "SOURCE")]
    sources: Vec<String>,
    /// A folder of the library, with the tracks that are added to it later; / is the whole library (can be repeated)
    #[arg(long, value_parser = parse_folder)]
    folder: Vec<String>,
    /// A track's id or path (can be repeated)
    #[arg(long)]
    track: Vec<String>,
    /// An M3U or PLS file of up to 8 MiB, or - for standard input. Entries that are not in the library are left out
    /// (can be repeated)
    #[arg(long, value_name = "FILE")]
    from: Vec<PathBuf>,
}

impl Session {
    /// Returns `None` if the command line names no content.
    pub(super) async fn playlist_content(
        &self,
        what: &str,
        args: &ContentArgs,
        warnings: &mut Vec<String>,
    ) -> Result<Option<PlaylistContent>, CliError> {
        let mut content = PlaylistContent::default();
        for source in &args.sources {
            if has_list_extension(source.as_ref()) && Path::new(source).is_file() {
                add_list(&mut content, source.as_ref(), warnings)?;
            } else if let Some(folder) = self.find_folder(what, source).await? {
                content.folders.push(folder);
            } else {
                self.check_track(what, source).await?;
                content.tracks.push(source.clone());
            }
        }
        content.folders.extend_from_slice(&args.folder);
        content.tracks.extend_from_slice(&args.track);
        args.from.iter().try_for_each(|file| add_list(&mut content, file, warnings))?;
        if content.tracks.len() > Playlist::TRACKS_MAX {
            let limit = Playlist::TRACKS_MAX;
            return Err(CliError::Usage(format!("a playlist can list at most {limit} tracks; use folders for more")));
        }
        Ok(Some(content).filter(|content| *content != PlaylistContent::default()))
    }

    /// Finds the library's folder with this path, or else the one that shares the longest ending with a local folder.
    async fn find_folder(&self, what: &str, source: &str) -> Result<Option<String>, CliError> {
        let local = path::absolute(source).ok().filter(|path| path.is_dir()).map(|path| library_path(&path));
        let endings = std::iter::successors(local.as_deref(), |path| Some(path.split_once('/')?.1));
        for folder in std::iter::once(source).chain(endings).filter_map(|path| parse_folder(path).ok()) {
            let request = ListTracksRequest { folder: folder.clone(), limit: 1, ..ListTracksRequest::default() };
            let call = async |mut library: Library| library.list_tracks(request).await;
            if self.call(what, Effect::Reads, call).await?.total > 0 {
                return Ok(Some(folder));
            }
        }
        Ok(None)
    }

    async fn check_track(&self, what: &str, source: &str) -> Result<(), CliError> {
        let request = ListTracksRequest { tracks: vec![source.into()], ..ListTracksRequest::default() };
        match self.list_tracks(what, request).await {
            Err(CliError::Rejected { what, status }) if status.code() == Code::NotFound => {
                let advice = match Path::new(source).exists() {
                    true => "upload it with radioctl library add",
                    false => "see radioctl library list",
                };
                let status = Status::not_found(format!("the library has no folder or track {source:?}; {advice}"));
                Err(CliError::Rejected { what, status })
            }
            // A path that several mounts have can be unambiguous among the tracks that the playlist may use.
            Err(CliError::Rejected { status, .. }) if status.code() == Code::InvalidArgument => Ok(()),
            result => result.map(drop),
        }
    }
}

fn has_list_extension(file: &Path) -> bool {
    file.extension().is_some_and(|it| ["m3u", "m3u8", "pls"].iter().any(|known| it.eq_ignore_ascii_case(known)))
}

fn percent_decoded(path: &str) -> PathBuf {
    OsString::from_vec(percent_decode_str(path).collect()).into()
}

fn add_list(content: &mut PlaylistContent, file: &Path, warnings: &mut Vec<String>) -> Result<(), CliError> {
    let invalid = |reason: String| CliError::Usage(format!("{}: {reason}", file.display()));
    let bytes = input::read(file, playlist::FILE_BYTES_MAX as u64)?;
    let entries = playlist::read(&bytes, &|_| false).map_err(|error| invalid(error.to_string()))?;
    let tracks_before = content.tracks.len();
    // The list's own folder tells an album's `01.mp3` from that of another album.
    let beside = |path: &Path| path::absolute(file.with_file_name(path)).ok().filter(|it| it.is_file());
    for entry in entries {
        let path = match Location::parse(&entry.replace('\\', "/")) {
            Location::Stream => {
                warnings.push(format!("{} is left out: a playlist cannot play streams", redact::urls_in(&entry)));
                continue;
            }
            Location::FileUrl(encoded) => {
                let path = percent_decoded(encoded);
                beside(&path).unwrap_or(path)
            }
            Location::Path(path) => {
                beside(path.as_ref()).or_else(|| beside(&percent_decoded(path))).unwrap_or_else(|| path.into())
            }
        };
        content.tracks.push(library_path(&path));
    }
    if content.tracks.len() == tracks_before {
        return Err(invalid("it lists no files; to play a stream, use radioctl edit-mount MOUNT --relay URL".into()));
    }
    content.skip_unknown = true;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn entries_beside_the_list_get_its_folder_and_streams_are_reported() {
        let root = tempfile::tempdir().unwrap();
        let list = root.path().join("list.m3u");
        fs::write(root.path().join("01.mp3"), "x").unwrap();
        fs::write(&list, "0%31.mp3\n..\\Jazz\\02.mp3\nhttp://u:SECRET@radio.test/live\nsmb://u:SECRET@nas/A%20B.mp3")
            .unwrap();
        let (mut content, mut warnings) = (PlaylistContent::default(), Vec::new());
        add_list(&mut content, &list, &mut warnings).unwrap();
        assert_eq!(content.tracks, [library_path(&root.path().join("01.mp3")), "Jazz/02.mp3".into(), "A B.mp3".into()]);
        assert!(content.skip_unknown && warnings.len() == 1 && !warnings[0].contains("SECRET"), "{warnings:?}");
        fs::write(&list, "#EXTM3U\n").unwrap();
        assert!(add_list(&mut content, &list, &mut warnings).is_err());
    }
}
