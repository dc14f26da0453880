//! `library edit`: applies one change to any number of tracks.

use std::path::PathBuf;

use autoradio_machine::{MountName, library::TrackTags};
use autoradio_proto::admin::{
    EditTrackRequest, EditTracksReply, EditTracksRequest, SetCoverRequest, TRACKS_PER_CHANGE_MAX, TrackEdit,
};
use clap::{Args, ValueEnum};
use serde_json::json;

use super::{CHUNK_TIMEOUT, Library, Selection, after};
use crate::{
    base::{
        duration::parse_position_ms,
        error::{CliError, Effect},
        input,
        session::{Outcome, Session},
    },
    programme::{json, render},
};

/// The limits of a `SetCover` call.
const COVER_BYTES_MAX: u64 = 1 << 20;
const COVERS_PER_CALL_MAX: usize = 100;

/// The arguments of `library edit`.
#[derive(Debug, Args)]
pub(crate) struct EditArgs {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    changes: Changes,
}

#[derive(Clone, Debug, Args)]
#[group(required = true)]
struct Changes {
    /// The artist
    #[arg(long, value_name = "TEXT")]
    artist: Option<String>,
    /// The song's title, without the artist
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// The album
    #[arg(long, value_name = "TEXT")]
    album: Option<String>,
    /// The record label
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    /// The International Standard Recording Code
    #[arg(long, value_name = "CODE")]
    isrc: Option<String>,
    /// The genre
    #[arg(long, value_name = "TEXT")]
    genre: Option<String>,
    /// The year of the release
    #[arg(long, value_parser = parse_number)]
    year: Option<u32>,
    /// The track's number on its album
    #[arg(long, value_name = "NUMBER", value_parser = parse_number)]
    track_number: Option<u32>,
    /// The composer
    #[arg(long, value_name = "TEXT")]
    composer: Option<String>,
    /// Start playing at this position in the file, such as 1.5s or 0:12
    #[arg(long, value_name = "POSITION", value_parser = parse_position_ms)]
    start: Option<u64>,
    /// Stop playing at this position in the file
    #[arg(long, value_name = "POSITION", value_parser = parse_position_ms)]
    end: Option<u64>,
    /// Start the next track at this position in the file, at most 15 s before the end
    #[arg(long, value_name = "POSITION", value_parser = parse_position_ms)]
    segue: Option<u64>,
    /// Play louder or quieter than other tracks, by -24 to 24 dB
    #[arg(long, value_name = "DB", allow_hyphen_values = true, value_parser = parse_gain_db)]
    gain: Option<f64>,
    /// A JPEG, PNG, GIF, WebP or BMP file of up to 1 MiB, or - for standard input
    #[arg(long, value_name = "FILE")]
    cover: Option<PathBuf>,
    /// Return these to what the file has (can be repeated)
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    clear: Vec<Clearable>,
    /// Move one track to this path in the library, such as Jazz/One.flac
    #[arg(long)]
    path: Option<String>,
    /// Give the tracks to this mount and its operators
    #[arg(long, value_name = "MOUNT", value_parser = MountName::parse, conflicts_with = "share")]
    give_to: Option<MountName>,
    /// Share the tracks with all mounts
    #[arg(long)]
    share: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Clearable {
    Start,
    End,
    Segue,
    Gain,
    Cover,
}

/// Parses a year or a track number. An empty value is sent as 0, which removes the tag.
fn parse_number(text: &str) -> Result<u32, String> {
    if text.is_empty() {
        return Ok(0);
    }
    let number = text.parse().ok().filter(|number| TrackTags::NUMBERS.contains(number));
    number.ok_or_else(|| format!("give a number from 1 to {}, or \"\" to remove it", TrackTags::NUMBERS.end()))
}

fn parse_gain_db(text: &str) -> Result<f64, String> {
    let gain = text.to_ascii_lowercase().trim_end_matches("db").trim().parse().ok();
    gain.filter(|db: &f64| db.abs() <= 24.0).ok_or_else(|| "give -24 to 24 decibels, such as -2.5".into())
}

impl Changes {
    fn to_wire(&self) -> Result<TrackEdit, CliError> {
        let mut clear = Vec::new();
        for cleared in &self.clear {
            let (option, field, is_set) = match cleared {
                Clearable::Start => ("start", Some("start_ms"), self.start.is_some()),
                Clearable::End => ("end", Some("end_ms"), self.end.is_some()),
                Clearable::Segue => ("segue", Some("segue_ms"), self.segue.is_some()),
                Clearable::Gain => ("gain", Some("gain_db"), self.gain.is_some()),
                Clearable::Cover => ("cover", None, self.cover.is_some()),
            };
            if is_set {
                return Err(CliError::Usage(format!("give either --{option} or --clear {option}")));
            }
            clear.extend(field.map(String::from));
        }
        let changes = self.clone();
        Ok(TrackEdit {
            artist: changes.artist,
            title: changes.title,
            album: changes.album,
            label: changes.label,
            isrc: changes.isrc,
            path: changes.path,
            genre: changes.genre,
            year: changes.year,
            track_number: changes.track_number,
            composer: changes.composer,
            start_ms: changes.start,
            end_ms: changes.end,
            segue_ms: changes.segue,
            gain_db: changes.gain,
            clear,
            mount: changes.give_to.map(|mount| mount.to_string()).or_else(|| changes.share.then(String::new)),
            ..TrackEdit::default()
        })
    }

    /// The new cover, which is empty to remove it. `None` leaves the cover as it is.
    fn picture(&self) -> Result<Option<Vec<u8>>, CliError> {
        let Some(file) = &self.cover else { return Ok(self.clear.contains(&Clearable::Cover).then(Vec::new)) };
        match input::read(file, COVER_BYTES_MAX)? {
            picture if picture.is_empty() => Err(CliError::Usage(format!("{}: the file is empty", file.display()))),
            picture => Ok(Some(picture)),
        }
    }
}

impl Session {
    pub(super) async fn edit_tracks(&self, EditArgs { selection, changes }: &EditArgs) -> Result<Outcome, CliError> {
        let (edit, picture) = (changes.to_wire()?, changes.picture()?);
        let single = if let [track] = &selection.tracks[..] { Some(track) } else { None };
        if single.is_none() && edit.path.is_some() {
            return Err(CliError::Usage("--path takes one track; to move several, use radioctl library move".into()));
        }
        let what = single.map_or_else(|| "library edit".into(), |track| format!("library edit {track}"));
        let mut reply = EditTracksReply::default();
        // Only `EditTrack` lets a track take a path that another track has.
        let is_move = edit.path.is_some() && edit.mount.is_none();
        if let Some(track) = single.filter(|_| is_move && selection.mount.is_none() && picture.is_none()) {
            let request = EditTrackRequest { track: track.clone(), edit: Some(edit) };
            let call = async |mut library: Library| library.edit_track(request).await;
            reply.tracks.push(self.call(&what, Effect::Changes, call).await?);
        } else {
            let ids = Vec::from_iter(self.select_tracks(&what, selection).await?.into_iter().map(|track| track.id));
            let mut what = what;
            if edit != TrackEdit::default() {
                reply = self.apply_edit(&what, &ids, &edit).await?;
                what = format!("the other changes were saved, but the cover of {what}");
            }
            if let Some(picture) = picture {
                let covered = self.set_cover(&what, &ids, &picture).await?;
                reply.tracks = covered.tracks;
                reply.warnings.extend(covered.warnings);
            }
        }
        self.warn(&reply.warnings)?;
        let EditTracksReply { tracks, warnings } = &reply;
        Ok(match (single, &tracks[..]) {
            (Some(_), [track]) => self
                .format_outcome(|| render::track(track), || json!({"track": json::track(track), "warnings": warnings})),
            _ => self.format_outcome(
                || render::changed_tracks("Changed", tracks.len()),
                || json!({"tracks": json::tracks(tracks), "warnings": warnings}),
            ),
        })
    }

    pub(super) async fn apply_edit(
        &self,
        what: &str,
        tracks: &[String],
        edit: &TrackEdit,
    ) -> Result<EditTracksReply, CliError> {
        let mut all = EditTracksReply::default();
        for batch in tracks.chunks(TRACKS_PER_CHANGE_MAX) {
            let request = EditTracksRequest { tracks: batch.to_vec(), edit: Some(edit.clone()) };
            let call = async |mut library: Library| library.edit_tracks(request).await;
            let reply =
                self.for_many_tracks().call(&after(what, all.tracks.len(), "changed"), Effect::Changes, call).await?;
            all.tracks.extend(reply.tracks);
            all.warnings.extend(reply.warnings);
        }
        Ok(all)
    }

    async fn set_cover(&self, what: &str, tracks: &[String], picture: &[u8]) -> Result<EditTracksReply, CliError> {
        let session = Self { timeout: self.timeout.max(CHUNK_TIMEOUT), ..self.clone() };
        let mut all = EditTracksReply::default();
        for batch in tracks.chunks(COVERS_PER_CALL_MAX) {
            let request = SetCoverRequest { tracks: batch.to_vec(), picture: picture.to_vec().into() };
            let call = async |mut library: Library| library.set_cover(request).await;
            let reply = session.call(&after(what, all.tracks.len(), "changed"), Effect::Changes, call).await?;
            all.tracks.extend(reply.tracks);
            all.warnings.extend(reply.warnings);
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::{args::Command, programme::library::LibraryCommand};

    fn edit(options: &str) -> Option<TrackEdit> {
        let args = crate::args::Args::try_parse_from(format!("radioctl library edit {options}").split(' ')).ok()?;
        let Command::Library(LibraryCommand::Edit(args)) = args.command else { panic!("{options}") };
        args.changes.to_wire().ok()
    }

    #[test]
    fn options_become_fields() {
        let expected = TrackEdit {
            year: Some(0),
            segue_ms: Some(181_500),
            gain_db: Some(-2.5),
            clear: vec!["start_ms".into()],
            mount: Some(String::new()),
            ..TrackEdit::default()
        };
        assert_eq!(edit("a b --year= --segue 3:01.5 --gain -2.5dB --clear start,cover --share"), Some(expected));
    }

    #[test]
    fn contradictions_and_bad_values_are_rejected() {
        for options in [
            "a",
            "--genre Jazz",
            "a --folder b --genre Jazz",
            "a --mount /a",
            "a --gain nan",
            "a --gain 25",
            "a --year 0",
            "a --end 1 --clear end",
            "a --share --give-to /a",
        ] {
            assert_eq!(edit(options), None, "{options}");
        }
    }
}
