//! The folders of the music library, edits of several tracks, and covers.

use autoradio_proto::admin::{
    EditTracksReply, EditTracksRequest, ListFoldersReply, ListFoldersRequest, MoveFolderReply, MoveFolderRequest,
    SetCoverRequest, TRACK_CHUNK_BYTES, TrackEdit, TrackInfo, library_server::Library,
};
use axum::{
    extract::{Request, State},
    http::StatusCode,
};
use bytes::Bytes;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::Writer,
    tracks::{CHUNK_TIMEOUT, TrackPath},
};
use crate::{
    auth::Login,
    web::{Api, Json, Path, Problem, Query, download::Binary, read_body},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_track_folders))
        .routes(routes!(move_track_folder))
        .routes(routes!(edit_tracks))
        .routes(routes!(put_track_cover, delete_track_cover))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct FolderFilter {
    /// The folder whose subfolders are listed. Without it, those at the top of the library.
    folder: Option<String>,
    /// Counts only the tracks that belong to this mount. If it is empty, only the shared ones.
    mount: Option<String>,
}

/// List the subfolders of a folder
#[utoipa::path(
    get, path = "/track-folders", tag = "music", params(FolderFilter),
    responses((status = 200, description = "The first 10,000, by name", body = ListFoldersReply))
)]
async fn list_track_folders(
    State(api): State<Api>,
    login: Login,
    Query(FolderFilter { folder, mount }): Query<FolderFilter>,
) -> Result<Json<ListFoldersReply>, Problem> {
    let request = ListFoldersRequest { folder: folder.unwrap_or_default(), mount };
    Ok(Json(api.admin.list_folders(login.request(request)).await?.into_inner()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct FolderMove {
    /// The folder's path.
    folder: String,
    /// Its new path. An empty one moves its content to the top of the library.
    to: Option<String>,
    /// The mount that gets its tracks. If it is empty, they become shared.
    mount: Option<String>,
    /// Let the tracks leave the playlists that had them through a folder above this one.
    #[serde(default)]
    leave_playlists: bool,
}

/// Move or rename a folder, or give its tracks to a mount
///
/// Playlists that list the folder follow it. Repeat a request that was interrupted.
#[utoipa::path(
    post, path = "/track-folders/move", tag = "music", request_body = FolderMove,
    responses((status = 200, description = "The number of changed tracks", body = MoveFolderReply))
)]
async fn move_track_folder(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(FolderMove { folder, to, mount, leave_playlists }): Json<FolderMove>,
) -> Result<Json<MoveFolderReply>, Problem> {
    Ok(Json(
        api.admin
            .move_folder(login.request(MoveFolderRequest { folder, to, mount, leave_playlists }))
            .await?
            .into_inner(),
    ))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TracksEdit {
    /// Up to 50,000 ids or paths.
    tracks: Vec<String>,
    edit: TrackEdit,
}

/// Change several tracks
///
/// If the edit is invalid for one of them, none is changed.
#[utoipa::path(
    post, path = "/tracks/edit", tag = "music", request_body = TracksEdit,
    responses((status = 200, description = "The tracks", body = EditTracksReply))
)]
async fn edit_tracks(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(TracksEdit { tracks, edit }): Json<TracksEdit>,
) -> Result<Json<EditTracksReply>, Problem> {
    Ok(Json(api.admin.edit_tracks(login.request(EditTracksRequest { tracks, edit: Some(edit) })).await?.into_inner()))
}

async fn set_cover(api: &Api, login: &Login, track: String, picture: Bytes) -> Result<Json<TrackInfo>, Problem> {
    let reply = api.admin.set_cover(login.request(SetCoverRequest { tracks: vec![track], picture })).await?;
    let track = reply.into_inner().tracks.pop();
    track.map(Json).ok_or_else(|| Problem::new(StatusCode::NOT_FOUND, "the track was deleted meanwhile"))
}

/// Give a track a cover
///
/// The body is a JPEG, PNG, GIF, WebP or BMP file of up to 1 MiB.
#[utoipa::path(
    put, path = "/tracks/{track}/cover", tag = "music", params(TrackPath),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The track", body = TrackInfo))
)]
async fn put_track_cover(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(TrackPath { track }): Path<TrackPath>,
    request: Request,
) -> Result<Json<TrackInfo>, Problem> {
    let picture = read_body(request, TRACK_CHUNK_BYTES, CHUNK_TIMEOUT).await?;
    if picture.is_empty() {
        return Err(Problem::invalid("the picture is empty; send its file as the body"));
    }
    set_cover(&api, &login, track, picture).await
}

/// Remove the cover that was uploaded for a track
#[utoipa::path(
    delete, path = "/tracks/{track}/cover", tag = "music", params(TrackPath),
    responses((status = 200, description = "The track", body = TrackInfo))
)]
async fn delete_track_cover(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(TrackPath { track }): Path<TrackPath>,
) -> Result<Json<TrackInfo>, Problem> {
    set_cover(&api, &login, track, Bytes::new()).await
}
