//! Uploads, lists, edits and deletes tracks.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_cluster::caller::Requester;
use autoradio_library::{Permission, Task, Upload, UploadState, cover_path};
use autoradio_machine::{
    bin::BinId,
    library::{Library, LibraryWrite, Track, TrackId},
};
use autoradio_proto::{
    admin::{
        DeleteTracksReply, EditTrackRequest, ListTracksReply, ListTracksRequest, TRACKS_PER_CALL_MAX, TrackInfo,
        UploadTrackReply, UploadTrackRequest,
    },
    failure,
};
use autoradio_text::{Action, advise};
use bytes::Bytes;
use tonic::Status;

use super::{
    Visible, existing_owner, from_library, owner_text, parse_owner, permit, person, playlists, references::References,
};
use crate::{Context, error::from_refusal};

/// Each word of a search is compared with every track.
const SEARCH_WORDS_MAX: usize = 16;

/// A request for a part of a track's file.
#[derive(Clone, Debug)]
pub struct ReadTrack {
    /// The track's id.
    pub track: String,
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

pub(super) fn length_ms(track: &Track) -> u64 {
    track.levels.end_us.saturating_sub(track.levels.start_us) / 1_000
}

fn info(id: TrackId, track: &Track) -> TrackInfo {
    let [artist, title, album, label, isrc] = track.tags.all().map(String::from);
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
        length_ms: length_ms(track),
        loudness_lufs: track.levels.loudness_cdb.map(|cdb| f64::from(cdb) / 100.0),
        cover: cover_path(id, track),
        added_ms: track.added_ms,
        leading_silence_ms: track.levels.start_us / 1_000,
        trailing_silence_ms: track.levels.length_us.saturating_sub(track.levels.end_us) / 1_000,
    }
}

impl Visible {
    fn references(&self) -> References<'_, impl Fn(&Track) -> bool> {
        References::new(&self.catalog.library, |track| self.shows(track.mount.as_ref()))
    }
}

pub(super) async fn upload(
    context: &Context,
    asker: &Requester,
    request: UploadTrackRequest,
) -> Result<UploadTrackReply, Status> {
    let UploadTrackRequest { mount, path, bytes, key, offset, data } = request;
    permit(&context.raft, asker, parse_owner(&mount)?.as_ref()).await?;
    let mount = existing_owner(&context.raft.catalog(), &mount)?;
    let (raft, caller, owner) = (context.raft.clone(), asker.clone(), mount.clone());
    let permission: Permission = Arc::new(move || {
        let (raft, caller, owner) = (raft.clone(), caller.clone(), owner.clone());
        Box::pin(async move { permit(&raft, &caller, owner.as_ref()).await.is_ok() })
    });
    let task = Task { person: person(&context.raft, asker).await?, label: path.clone(), permission: Some(permission) };
    let state = context.playout.library().upload(Upload { task, mount, path, bytes, key }, offset, data, None).await;
    let reply =
        |state: &str, track| UploadTrackReply { state: state.into(), offset: bytes, track, warning: String::new() };
    Ok(match state.map_err(|error| from_library(&error))? {
        UploadState::Receiving(offset) => UploadTrackReply { offset, ..reply("receiving", None) },
        UploadState::Measuring => reply("measuring", None),
        UploadState::Taken(_) => return Err(Status::aborted("another upload has the same path and key; try again")),
        UploadState::Duplicate(id, track) => reply("duplicate", Some(info(id, &track))),
        UploadState::Added(id, track, damage) => {
            let warning = upload_warning(&context.raft.catalog().library, id, &track, &damage);
            UploadTrackReply { warning, ..reply("added", Some(info(id, &track))) }
        }
    })
}

fn upload_warning(library: &Library, id: TrackId, track: &Track, damage: &str) -> String {
    let has_path = |other: &Track| other.mount == track.mount && other.paths.iter().any(|path| path == track.path());
    let older = library.tracks.iter().find(|(other, it)| **other != id && has_path(it)).map(|(older, _)| {
        format!(
            "another track has the same path, and both will play; to replace it, run: radioctl library delete {older}"
        )
    });
    let damage = (!damage.is_empty()).then(|| format!("parts of it are damaged, and will be left out ({damage})"));
    Vec::from_iter(damage.into_iter().chain(older)).join("; ")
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
    let data = context.playout.library().read(id, track, request.offset).await.map_err(|error| from_library(&error))?;
    Ok(TrackPart { data, total_bytes: track.bytes, path: track.path().into() })
}

/// Whether the tags and the paths contain all the words, which are in lower case.
fn has_words(track: &Track, words: &[String], text: &mut String) -> bool {
    text.clear();
    for part in track.tags.all().into_iter().chain(track.paths.iter().map(String::as_str)).filter(|_| !words.is_empty())
    {
        text.extend([part, " "]);
    }
    if text.is_ascii() {
        text.make_ascii_lowercase();
    } else {
        *text = text.to_lowercase();
    }
    words.iter().all(|word| text.contains(word))
}

pub(super) fn list(visible: &Visible, request: &ListTracksRequest) -> Result<ListTracksReply, Status> {
    let (library, references) = (&visible.catalog.library, visible.references());
    let words: Vec<_> = request.search.split_whitespace().map(str::to_lowercase).collect();
    let limit = if request.limit == 0 { TRACKS_PER_CALL_MAX } else { request.limit as usize };
    if words.len() > SEARCH_WORDS_MAX || limit.max(request.tracks.len()) > TRACKS_PER_CALL_MAX {
        let limits = format!("{SEARCH_WORDS_MAX} words, and list at most {TRACKS_PER_CALL_MAX} tracks at a time");
        return Err(failure::invalid(format!("search for at most {limits}")));
    }
    let owner = request.mount.as_deref().map(parse_owner).transpose()?;
    let chosen = request.tracks.iter().map(|it| references.find(it)).collect::<Result<BTreeMap<_, _>, _>>()?;
    let mut found = match request.playlist.as_str() {
        "" => library.tracks.iter().map(|(id, track)| (*id, &**track)).collect(),
        name => library.members(playlists::find(visible, name)?.1),
    };
    let (folder, mut text) = (request.folder.trim_matches('/'), String::new());
    found.retain(|(id, track)| {
        visible.shows(track.mount.as_ref())
            && owner.as_ref().is_none_or(|owner| *owner == track.mount)
            && (chosen.is_empty() || chosen.contains_key(id))
            && track.path_in(folder).is_some()
            && has_words(track, &words, &mut text)
    });
    let (start, end) = (request.offset as usize, (request.offset as usize).saturating_add(limit).min(found.len()));
    if request.playlist.is_empty() && start < end {
        // Only the page is sorted.
        let order = |a: &(TrackId, &Track), b: &(TrackId, &Track)| {
            Track::compare_paths(a.1.path(), b.1.path()).then(a.0.cmp(&b.0))
        };
        found.select_nth_unstable_by(end - 1, order);
        found[..end].select_nth_unstable_by(start, order);
        found[start..end].sort_unstable_by(order);
    }
    Ok(ListTracksReply {
        tracks: found.iter().skip(start).take(limit).map(|(id, track)| info(*id, track)).collect(),
        total: u32::try_from(found.len()).unwrap_or(u32::MAX),
        total_bytes: found.iter().map(|(_, track)| track.bytes).sum(),
        total_length_ms: found.iter().map(|(_, track)| length_ms(track)).sum(),
    })
}

pub(super) fn edit(visible: &Visible, request: &EditTrackRequest) -> Result<(LibraryWrite, TrackInfo), Status> {
    let (id, old) = visible.references().find(&request.track)?;
    let (mut track, edit) = (old.clone(), request.edit.clone().unwrap_or_default());
    let tags = &mut track.tags;
    let fields = [&mut tags.artist, &mut tags.title, &mut tags.album, &mut tags.label, &mut tags.isrc];
    for (field, new) in fields.into_iter().zip([edit.artist, edit.title, edit.album, edit.label, edit.isrc]) {
        *field = new.map_or_else(|| field.clone(), |new| new.trim().to_owned());
    }
    let isrc = tags.to_title("").tags().isrc.to_owned();
    if isrc.is_empty() != tags.isrc.is_empty() {
        return Err(failure::invalid(format!("{:?} is not an ISRC, such as US-RC1-76-07839", tags.isrc)));
    } else if tags.title.is_empty() {
        return Err(failure::invalid("a track needs a title"));
    }
    tags.isrc = isrc;
    track.paths = edit.path.map_or(track.paths, |path| vec![path]);
    track.check().map_err(failure::invalid)?;
    Ok((LibraryWrite::new(track.mount.clone(), visible.catalog.revision).track(id, &track), info(id, &track)))
}

/// `discard_ms` is the time from which the audio may be deleted, in a cluster that has no bin.
pub(super) fn delete(
    visible: &Visible,
    tracks: &[String],
    discard_ms: Option<u64>,
) -> Result<(LibraryWrite, DeleteTracksReply), Status> {
    if !(1..=TRACKS_PER_CALL_MAX).contains(&tracks.len()) {
        return Err(failure::invalid(format!("delete 1 to {TRACKS_PER_CALL_MAX} tracks at a time")));
    }
    let references = visible.references();
    let found = tracks.iter().map(|it| references.find(it)).collect::<Result<BTreeMap<_, _>, _>>()?;
    let owner = found.values().map(|track| track.mount.clone()).reduce(|a, b| a.filter(|a| Some(a) == b.as_ref()));
    let write = LibraryWrite::new(owner.flatten(), visible.catalog.revision);
    let write = found.iter().fold(write, |write, (id, track)| match discard_ms {
        Some(from_ms) => write.delete_track(track.audio(*id), from_ms),
        None => write.move_track_to_bin(*id),
    });
    let bin_ids =
        found.iter().filter(|_| discard_ms.is_none()).map(|(id, track)| BinId::Track(track.audio(*id)).to_string());
    let deleted = found.iter().map(|(id, track)| info(*id, track)).collect();
    Ok((write, DeleteTracksReply { deleted, bin_ids: bin_ids.collect() }))
}
