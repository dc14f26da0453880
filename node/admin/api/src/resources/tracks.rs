//! The tracks of the music library.

use std::time::Duration;

use autoradio_proto::admin::{
    DeleteTracksRequest, DeleteUnfinishedRequest, EditTrackRequest, ListMissingReply, ListMissingRequest,
    ListTracksReply, ListTracksRequest, ListUnfinishedRequest, TRACK_CHUNK_BYTES, TrackEdit, TrackInfo, UnfinishedList,
    UploadTrackReply, UploadTrackRequest, library_server::Library,
};
use axum::{
    extract::{Request, State},
    http::StatusCode,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::change::Writer;
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, download::Binary, read_body},
};

/// Long enough for a whole chunk at 32 kbit/s.
pub(super) const CHUNK_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_tracks, upload_track))
        .routes(routes!(delete_tracks))
        .routes(routes!(list_missing_audio))
        .routes(routes!(list_unfinished_uploads))
        .routes(routes!(delete_unfinished_upload))
        .routes(routes!(get_track, edit_track, delete_track))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct TrackPath {
    /// The track's id, or its path in the library. Encode slashes as `%2F`.
    pub(super) track: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct TrackFilter {
    /// Words that must all occur in the tags or a path, whatever their case and accents.
    q: Option<String>,
    /// Lists only this folder and its subfolders.
    folder: Option<String>,
    /// Lists only this playlist's tracks, in its order.
    playlist: Option<String>,
    /// Lists only the tracks that belong to this mount, such as `/live.mp3`. If it is empty, only the shared ones.
    mount: Option<String>,
    /// `path`, `artist`, `title`, `album`, `genre`, `year`, `length` or `added`. A leading `-` reverses the order.
    sort: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct TrackPage {
    #[serde(flatten)]
    page: Page<TrackInfo>,
    /// The size of the tracks on all pages.
    total_bytes: u64,
    /// The playing time of the tracks on all pages.
    total_length_ms: u64,
}

impl TrackPage {
    pub(super) fn new(reply: ListTracksReply, offset: u32) -> Self {
        let page = Page::of_window(reply.tracks, offset, reply.total);
        Self { page, total_bytes: reply.total_bytes, total_length_ms: reply.total_length_ms }
    }
}

/// List or search the tracks
///
/// The list leaves out the tracks of mounts that you may not change.
#[utoipa::path(
    get, path = "/tracks", tag = "music", params(Paging, TrackFilter),
    responses((status = 200, description = "The tracks", body = TrackPage))
)]
async fn list_tracks(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(filter): Query<TrackFilter>,
) -> Result<Json<TrackPage>, Problem> {
    let (offset, limit) = paging.window()?;
    let [search, folder, playlist, sort] =
        [filter.q, filter.folder, filter.playlist, filter.sort].map(Option::unwrap_or_default);
    let request = ListTracksRequest {
        search,
        folder,
        playlist,
        mount: filter.mount,
        tracks: Vec::new(),
        fills_reply: false,
        offset,
        limit,
        sort,
    };
    let reply = api.admin.list_tracks(login.request(request)).await?.into_inner();
    Ok(Json(TrackPage::new(reply, offset)))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct UploadQuery {
    /// The file's path in the library.
    #[param(example = "Jazz/01 One.flac")]
    path: String,
    /// The size of the whole file.
    bytes: u64,
    /// Identifies the content. With the file's SHA-256 in lower-case hexadecimal, the node checks the upload, and
    /// recognizes a duplicate without receiving it.
    key: String,
    /// The position of the body in the file. A body at any other position than the expected one is ignored.
    offset: Option<u64>,
    /// The mount that the track belongs to, such as `/live.mp3`. Without it, the track is shared.
    mount: Option<String>,
    /// Replace the track at the path even if it has another artist and title. Otherwise both are kept.
    replace: Option<bool>,
}

/// Upload a chunk of a track
///
/// Start with an empty body. While `state` is `receiving`, send up to 1 MiB from the response's `offset`. While it is
/// `measuring`, repeat the request with an empty body. The upload is complete when `state` is `added` or `duplicate`.
/// A file at the path of a track replaces its audio. A node keeps an unfinished upload for a day, so the same steps resume it there.
#[utoipa::path(
    post, path = "/tracks", tag = "music", params(UploadQuery),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadTrackReply))
)]
async fn upload_track(
    State(api): State<Api>,
    Writer(login): Writer,
    Query(UploadQuery { path, bytes, key, offset, mount, replace }): Query<UploadQuery>,
    request: Request,
) -> Result<Json<UploadTrackReply>, Problem> {
    let data = read_body(request, TRACK_CHUNK_BYTES, CHUNK_TIMEOUT).await?;
    let (mount, offset) = (mount.unwrap_or_default(), offset.unwrap_or_default());
    let request = UploadTrackRequest {
        mount,
        path,
        bytes,
        key,
        offset,
        data,
        replace: replace.unwrap_or_default(),
        same_owner: false,
    };
    Ok(Json(api.admin.upload_track(login.request(request)).await?.into_inner()))
}

pub(super) async fn find(api: &Api, login: &Login, track: String) -> Result<TrackInfo, Problem> {
    let request = ListTracksRequest { tracks: vec![track], ..ListTracksRequest::default() };
    let found = api.admin.list_tracks(login.request(request)).await?.into_inner().tracks.pop();
    found.ok_or_else(|| Problem::not_found("there is no such track"))
}

/// Get a track
#[utoipa::path(
    get, path = "/tracks/{track}", tag = "music", params(TrackPath),
    responses((status = 200, description = "The track", body = TrackInfo))
)]
async fn get_track(
    State(api): State<Api>,
    login: Login,
    Path(TrackPath { track }): Path<TrackPath>,
) -> Result<Json<TrackInfo>, Problem> {
    find(&api, &login, track).await.map(Json)
}

/// Change a track's tags, cue points, path or mount
///
/// The stored file does not change.
#[utoipa::path(
    patch, path = "/tracks/{track}", tag = "music", params(TrackPath), request_body = TrackEdit,
    responses((status = 200, description = "The track", body = TrackInfo))
)]
async fn edit_track(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(TrackPath { track }): Path<TrackPath>,
    Json(edit): Json<TrackEdit>,
) -> Result<Json<TrackInfo>, Problem> {
    Ok(Json(api.admin.edit_track(login.request(EditTrackRequest { track, edit: Some(edit) })).await?.into_inner()))
}

/// Delete a track
///
/// It moves to the bin.
#[utoipa::path(
    delete, path = "/tracks/{track}", tag = "music", params(TrackPath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_track(
    api: State<Api>,
    writer: Writer,
    Path(TrackPath { track }): Path<TrackPath>,
) -> Result<StatusCode, Problem> {
    delete_tracks(api, writer, Json(TrackSelection { tracks: vec![track] })).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TrackSelection {
    /// Up to 50,000 ids or paths.
    tracks: Vec<String>,
}

/// Delete several tracks
///
/// If one of them cannot be deleted, none is.
#[utoipa::path(
    post, path = "/tracks/delete", tag = "music", request_body = TrackSelection,
    responses((status = 204, description = "Deleted"))
)]
async fn delete_tracks(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(TrackSelection { tracks }): Json<TrackSelection>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_tracks(login.request(DeleteTracksRequest { tracks })).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the tracks and episodes whose audio is missing
///
/// Their audio is on no reachable node, and not in the archive.
#[utoipa::path(
    get, path = "/missing-audio", tag = "music",
    responses((status = 200, description = "The items", body = ListMissingReply))
)]
async fn list_missing_audio(State(api): State<Api>, login: Login) -> Result<Json<ListMissingReply>, Problem> {
    Ok(Json(api.admin.list_missing(login.request(ListMissingRequest {})).await?.into_inner()))
}

/// List the unfinished uploads and edits
///
/// Needs an owner.
#[utoipa::path(
    get, path = "/unfinished-uploads", tag = "music",
    responses((status = 200, description = "Those of all nodes, the largest first", body = UnfinishedList))
)]
async fn list_unfinished_uploads(State(api): State<Api>, login: Login) -> Result<Json<UnfinishedList>, Problem> {
    Ok(Json(api.admin.list_unfinished(login.request(ListUnfinishedRequest {})).await?.into_inner()))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct UnfinishedPath {
    /// The id from the list.
    id: String,
}

/// Stop an unfinished upload or edit, and delete its files
///
/// Needs an owner.
#[utoipa::path(
    delete, path = "/unfinished-uploads/{id}", tag = "music", params(UnfinishedPath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_unfinished_upload(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(UnfinishedPath { id }): Path<UnfinishedPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_unfinished(login.request(DeleteUnfinishedRequest { ids: vec![id] })).await?;
    Ok(StatusCode::NO_CONTENT)
}
