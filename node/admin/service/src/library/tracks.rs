//! Uploads, describes and reads tracks.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_library::{Added, Permission, Replacing, Task, Upload, UploadState, cover_path};
use autoradio_machine::{
    MountName,
    library::{Cues, Silence, Tag, Track, TrackId, TrackTags},
};
use autoradio_proto::{
    admin::{SilenceInfo, TrackInfo, UploadTrackReply, UploadTrackRequest},
    failure,
};
use autoradio_text::{Action, advise, duration};
use bytes::Bytes;
use tonic::Status;

use super::{Visible, existing_owner, from_library, owner_text, parse_owner, permit, person, references::References};
use crate::{Context, error::from_refusal};

/// A request for a part of a track's file.
#[derive(Clone, Debug)]
pub struct ReadTrack {
    /// The track's id.
    pub track: String,
    /// When the file was uploaded. The read fails if the track has another file by now.
    pub added_ms: u64,
    /// The position in the file.
    pub offset: u64,
}

/// A part of a track's file.
#[derive(Clone, Debug)]
pub struct TrackPart {
    /// Up to 8 MiB. It is empty only at the end of the file.
    pub data: Bytes,
    /// The size of the file.
    pub total_bytes: u64,
    /// The track's path in the library.
    pub path: String,
}

/// The names of the fields that people have set.
fn edited_fields(track: &Track) -> Vec<String> {
    let Cues { start_us, end_us, segue_us, gain_cdb } = track.cues;
    let others = [
        (start_us.is_some(), "start_ms"),
        (end_us.is_some(), "end_ms"),
        (segue_us.is_some(), "segue_ms"),
        (gain_cdb.is_some(), "gain_db"),
        (track.cover.is_some_and(|cover| cover.is_uploaded), "cover"),
    ];
    let tags = Tag::ALL.map(|(tag, name)| (track.edited.contains(&tag), name));
    tags.into_iter().chain(others).filter(|(is_set, _)| *is_set).map(|(_, name)| name.into()).collect()
}

pub(super) fn info(id: TrackId, track: &Track) -> TrackInfo {
    let TrackTags { artist, title, album, label, isrc, genre, year, track_number, composer } = track.tags.clone();
    let cued = track.cued_levels();
    let silence = |it: &Silence| SilenceInfo { start_ms: it.start_us / 1_000, end_ms: it.end_us / 1_000 };
    TrackInfo {
        id: id.to_string(),
        mount: owner_text(track.mount.as_ref()),
        paths: track.paths.clone(),
        artist,
        title,
        album,
        label,
        isrc,
        bytes: track.bytes,
        length_ms: track.length_ms(),
        loudness_lufs: track.levels.loudness_cdb.map(|cdb| f64::from(cdb) / 100.0),
        cover: cover_path(id, track),
        added_ms: track.added_ms,
        leading_silence_ms: track.levels.start_us / 1_000,
        trailing_silence_ms: track.levels.length_us.saturating_sub(track.levels.end_us) / 1_000,
        genre,
        year,
        track_number,
        composer,
        sha256: track.sha256.clone(),
        file_length_ms: cued.length_us / 1_000,
        start_ms: cued.start_us / 1_000,
        end_ms: cued.end_us / 1_000,
        segue_ms: cued.segue_us.map(|us| us / 1_000),
        gain_db: f64::from(track.cues.gain_cdb.unwrap_or(0)) / 100.0,
        silences: track.silences.iter().map(silence).collect(),
        edited: edited_fields(track),
    }
}

impl Visible {
    pub(super) fn references(&self) -> References<'_, impl Fn(&Track) -> bool> {
        References::new(&self.catalog.library, |track| self.shows(track.mount.as_ref())).sharing(&self.file_names)
    }

    /// The tracks that the caller may see.
    pub(super) fn tracks(&self) -> impl Iterator<Item = (TrackId, &Track)> {
        let all = self.catalog.library.tracks.iter().map(|(id, track)| (*id, &**track));
        all.filter(|(_, track)| self.shows(track.mount.as_ref()))
    }
}

/// Work on the music of `owner`, which stops if the caller loses the permission for it.
pub(super) async fn task(
    context: &Context,
    asker: &Requester,
    owner: Option<MountName>,
    label: String,
) -> Result<Task, Status> {
    let (raft, caller) = (context.raft.clone(), asker.clone());
    let permission: Permission = Arc::new(move || {
        let (raft, caller, owner) = (raft.clone(), caller.clone(), owner.clone());
        Box::pin(async move { permit(&raft, &caller, owner.as_ref()).await.is_ok() })
    });
    Ok(Task { person: person(&context.raft, asker).await?, label, permission: Some(permission) })
}

pub(super) async fn upload(
    context: &Context,
    asker: &Requester,
    request: UploadTrackRequest,
) -> Result<UploadTrackReply, Status> {
    let UploadTrackRequest { mount, path, bytes, key, offset, data, replace, same_owner } = request;
    permit(&context.raft, asker, parse_owner(&mount)?.as_ref()).await?;
    let mount = existing_owner(&context.raft.catalog(), &mount)?;
    let task = task(context, asker, mount.clone(), path.clone()).await?;
    let other_owner = !same_owner && permit(&context.raft, asker, None).await.is_ok();
    let replacing = Replacing { other_song: replace, other_owner };
    let upload = Upload { task, caller: Some(asker.clone()), mount, path: path.clone(), bytes, key, replacing };
    let state = context.playout.library().upload(upload, offset, data, None).await;
    let reply = |state: &str, track| UploadTrackReply {
        state: state.into(),
        offset: bytes,
        track,
        warning: String::new(),
        replaced: false,
    };
    Ok(match state.map_err(|error| from_library(&error))? {
        UploadState::Receiving(offset) => UploadTrackReply { offset, ..reply("receiving", None) },
        UploadState::Measuring => reply("measuring", None),
        UploadState::Taken(_) => return Err(Status::aborted("another upload has the same path and key; try again")),
        UploadState::Duplicate(id, track) => reply("duplicate", Some(info(id, &track))),
        UploadState::Added(added) => UploadTrackReply {
            warning: upload_warnings(&path, &added).join("; "),
            replaced: added.replaced.is_some(),
            ..reply("added", Some(info(added.id, &added.track)))
        },
    })
}

fn upload_warnings(path: &str, Added { track, replaced, damage, .. }: &Added) -> Vec<String> {
    let mut warnings = Vec::new();
    if !damage.is_empty() {
        warnings.push(format!("parts of it are damaged, and will be left out ({damage})"));
    }
    if let Some(longest) = track.silences.iter().max_by_key(|it| it.end_us - it.start_us) {
        let [start, length] = [longest.start_us, longest.end_us - longest.start_us]
            .map(|us| duration::exact(Duration::from_secs(us / 1_000_000)));
        let others = if track.silences.len() > 1 {
            format!(", and {} shorter ones", track.silences.len() - 1)
        } else {
            String::new()
        };
        warnings.push(format!("it has a silence of {length} after {start}{others}, which playlists will shorten"));
    }
    if !track.has_path(path) {
        warnings.push(format!(
            "a track with another artist and title is at {path}, so both are kept, and this one is at {}",
            track.path()
        ));
    }
    if replaced.as_ref().is_some_and(|old| old.cues != track.cues) {
        warnings.push("cue points that were set do not fit the new audio, and were reset".into());
    }
    warnings
}

pub(super) async fn read(context: &Context, asker: &Requester, request: ReadTrack) -> Result<TrackPart, Status> {
    let (id, catalog) = (request.track.parse().map_err(failure::invalid)?, context.raft.catalog());
    let unknown = || failure::not_found(advise!(Action::ListTracks, "no track {id}"));
    let track = catalog.library.tracks.get(&id).ok_or_else(unknown)?;
    // Whoever can put a track on air can hear it anyway.
    let permitted = context.raft.read_as(asker, |machine, who| {
        let is_playable = || catalog.mounts.keys().any(|mount| machine.permit_library(who, Some(mount)).is_ok());
        let own = machine.permit_library(who, track.mount.as_ref());
        if own.is_err() && track.mount.is_none() && is_playable() { Ok(()) } else { own }
    });
    permitted.await.map_err(|refusal| from_refusal(&refusal))?;
    if track.added_ms != request.added_ms {
        return Err(failure::conflict("the track's audio was replaced meanwhile; download it again"));
    }
    let data = context.playout.library().read(id, track, request.offset).await.map_err(|error| from_library(&error))?;
    Ok(TrackPart { data, total_bytes: track.bytes, path: track.path().into() })
}
