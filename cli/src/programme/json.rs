//! JSON output of `library`, `playlist` and `queue`.

use autoradio_proto::admin::{FolderInfo, PlaylistInfo, QueueEntry, QueueReply, TrackInfo};
use serde_json::{Value, json};

use super::library::upload_summary::UploadSummary;

fn text(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

pub(crate) fn track(it: &TrackInfo) -> Value {
    json!({
        "id": it.id,
        "mount": text(&it.mount),
        "paths": it.paths,
        "artist": text(&it.artist),
        "title": text(&it.title),
        "album": text(&it.album),
        "label": text(&it.label),
        "isrc": text(&it.isrc),
        "bytes": it.bytes,
        "length_ms": it.length_ms,
        "loudness_lufs": it.loudness_lufs,
        "cover": text(&it.cover),
        "added_ms": it.added_ms,
        "leading_silence_ms": it.leading_silence_ms,
        "trailing_silence_ms": it.trailing_silence_ms,
        "genre": text(&it.genre),
        "year": it.year,
        "track_number": it.track_number,
        "composer": text(&it.composer),
        "sha256": text(&it.sha256),
        "file_length_ms": it.file_length_ms,
        "start_ms": it.start_ms,
        "end_ms": it.end_ms,
        "segue_ms": it.segue_ms,
        "gain_db": it.gain_db,
        "silences": it.silences.iter().map(|it| json!({"start_ms": it.start_ms, "end_ms": it.end_ms})).collect::<Value>(),
        "edited": it.edited,
    })
}

pub(crate) fn folders(folders: &[FolderInfo]) -> Value {
    folders
        .iter()
        .map(|it| json!({"path": it.path, "tracks": it.tracks, "has_subfolders": it.has_subfolders}))
        .collect()
}

pub(crate) fn tracks(tracks: &[TrackInfo]) -> Value {
    tracks.iter().map(track).collect()
}

pub(crate) fn upload(it: &UploadSummary) -> Value {
    json!({
        "added": tracks(&it.added),
        "replaced": tracks(&it.replaced),
        "skipped": it.skipped,
        "duplicates": tracks(&it.duplicates),
        "failed": it.failed,
        "warnings": it.warnings,
        "passed_over": it.passed_over,
        "remaining": it.remaining,
        "without_second_copy": it.copies.as_ref().map(|copies| &copies.single),
    })
}

pub(crate) fn playlist(it: &PlaylistInfo) -> Value {
    json!({
        "name": it.name,
        "mount": text(&it.mount),
        "tracks": it.tracks,
        "folders": it.folders,
        "settings": it.settings,
        "track_count": it.track_count,
        "length_ms": it.length_ms,
        "mounts": it.mounts,
    })
}

pub(crate) fn queue(queue: &QueueReply) -> Value {
    let entry = |it: &QueueEntry| {
        json!({
            "id": it.id,
            "track": it.track,
            "artist": text(&it.artist),
            "title": text(&it.title),
            "playlist": text(&it.playlist),
            "kind": text(&it.kind),
            "is_jingle": it.is_jingle,
            "length_ms": it.length_ms,
            "starts_in_ms": it.starts_in_ms,
            "cover": text(&it.cover),
        })
    };
    json!({
        "is_on_air": queue.is_on_air,
        "current": queue.current.as_ref().map(entry),
        "upcoming": queue.upcoming.iter().map(entry).collect::<Value>(),
        "prepared_ms": queue.prepared_ms,
        "warnings": queue.warnings,
        "pins": queue.pins,
        "listener_requests": queue.listener_requests,
    })
}
