//! The queue of a mount's playlists.

use autoradio_proto::admin::{
    EditQueueRequest, GetQueueRequest, MoveEntry, PinTrack, QueueReply, edit_queue_request::Edit,
    library_server::Library,
};
use axum::extract::State;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::MountPath};
use crate::{
    auth::Login,
    web::{Api, Json, Path, Problem},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(get_queue, add_to_queue))
        .routes(routes!(skip_queue_entry))
        .routes(routes!(pin_track))
        .routes(routes!(remove_queue_entry))
        .routes(routes!(move_queue_entry))
}

async fn edit(api: &Api, login: &Login, mount: &MountPath, edit: Edit) -> Result<Json<QueueReply>, Problem> {
    let request = EditQueueRequest { mount: mount.name(), edit: Some(edit) };
    Ok(Json(api.admin.edit_queue(login.request(request)).await?.into_inner()))
}

/// Get what a mount's playlists play now and next
#[utoipa::path(
    get, path = "/mounts/{mount}/queue", tag = "music", params(MountPath),
    responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn get_queue(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
) -> Result<Json<QueueReply>, Problem> {
    Ok(Json(api.admin.get_queue(login.request(GetQueueRequest { mount: mount.name() })).await?.into_inner()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewQueueEntry {
    /// The track's id, or its path in the library.
    track: String,
}

/// Add a track to the queue
///
/// It plays after the current track, and after those that were added earlier.
#[utoipa::path(
    post, path = "/mounts/{mount}/queue", tag = "music", params(MountPath), request_body = NewQueueEntry,
    responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn add_to_queue(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(new): Json<NewQueueEntry>,
) -> Result<Json<QueueReply>, Problem> {
    edit(&api, &login, &mount, Edit::Add(new.track)).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct QueueSkip {
    /// The id of a queue entry. If it is given, the request fails unless that entry is playing.
    entry: Option<String>,
}

/// Skip the track that is playing
#[utoipa::path(
    post, path = "/mounts/{mount}/queue/skip", tag = "music", params(MountPath), request_body = QueueSkip,
    responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn skip_queue_entry(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(skip): Json<QueueSkip>,
) -> Result<Json<QueueReply>, Problem> {
    edit(&api, &login, &mount, Edit::Skip(skip.entry.unwrap_or_default())).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewPin {
    /// The track's id, or its path in the library.
    track: String,
    /// When it plays.
    time_ms: u64,
    /// Whether it waits for the song's end. Otherwise it starts on the second, and fades the song out.
    #[serde(default)]
    waits: bool,
}

/// Pin a track to a time
#[utoipa::path(
    post, path = "/mounts/{mount}/queue/pins", tag = "music", params(MountPath), request_body = NewPin,
    responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn pin_track(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(NewPin { track, time_ms, waits }): Json<NewPin>,
) -> Result<Json<QueueReply>, Problem> {
    edit(&api, &login, &mount, Edit::Pin(PinTrack { track, time_ms, waits })).await
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct EntryPath {
    /// The `id` of an entry in the queue.
    entry: String,
}

/// Remove an upcoming entry, a pin or a listener's request
#[utoipa::path(
    delete, path = "/mounts/{mount}/queue/{entry}", tag = "music", params(MountPath, EntryPath),
    responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn remove_queue_entry(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(EntryPath { entry }): Path<EntryPath>,
) -> Result<Json<QueueReply>, Problem> {
    edit(&api, &login, &mount, Edit::Remove(entry)).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct QueueMove {
    /// The id of the upcoming entry that will follow it. Without it, the song moves behind the last one.
    before: Option<String>,
}

/// Move an upcoming song
///
/// Inserts keep their rules. The songs may have other ids afterwards.
#[utoipa::path(
    post, path = "/mounts/{mount}/queue/{entry}/move", tag = "music", params(MountPath, EntryPath),
    request_body = QueueMove, responses((status = 200, description = "The queue", body = QueueReply))
)]
async fn move_queue_entry(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(EntryPath { entry }): Path<EntryPath>,
    Json(QueueMove { before }): Json<QueueMove>,
) -> Result<Json<QueueReply>, Problem> {
    edit(&api, &login, &mount, Edit::Move(MoveEntry { id: entry, before: before.unwrap_or_default() })).await
}
