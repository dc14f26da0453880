//! The routes for the episodes and uploads of all shows.

use autoradio_proto::admin::{EpisodeEdit, EpisodeInfo, UploadInfo, UploadShowAudioReply};
use axum::{
    extract::{Request, State},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{AudioChoice, Calls, Chunk, DatePath, EpisodePath, ShowFilter};
use crate::{
    auth::Login,
    resources::params::{MountPath, NamePath},
    web::{Api, Json, Page, Paging, Path, Problem, Query, download::Binary},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_episodes))
        .routes(routes!(get_episode, edit_episode))
        .routes(routes!(download_episode, replace_episode_audio))
        .routes(routes!(list_uploads))
        .routes(routes!(put_upload, download_upload, delete_upload))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct MountFilter {
    /// Lists only this mount, such as `/live.mp3`. `show` needs it.
    mount: Option<String>,
}

/// List the episodes
///
/// A page has at most 100 episodes.
#[utoipa::path(
    get, path = "/episodes", tag = "shows", params(Paging, MountFilter, ShowFilter),
    responses((status = 200, description = "The episodes, newest first", body = Page<EpisodeInfo>))
)]
async fn list_episodes(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(MountFilter { mount }): Query<MountFilter>,
    Query(ShowFilter { show }): Query<ShowFilter>,
) -> Result<Json<Page<EpisodeInfo>>, Problem> {
    Calls::staff(api, login, mount.unwrap_or_default(), show.unwrap_or_default()).list(paging).await
}

/// Get an episode
#[utoipa::path(
    get, path = "/mounts/{mount}/shows/{name}/episodes/{episode}", tag = "shows", params(MountPath, NamePath, EpisodePath),
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn get_episode(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
) -> Result<Json<EpisodeInfo>, Problem> {
    Calls::staff(api, login, mount.name(), name).get(episode).await
}

/// Name, trim, withdraw or restore an episode
///
/// A trim takes a few seconds. To undo it, set both of its positions to 0.
#[utoipa::path(
    patch, path = "/mounts/{mount}/shows/{name}/episodes/{episode}", tag = "shows", params(MountPath, NamePath, EpisodePath),
    request_body = EpisodeEdit,
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn edit_episode(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Json(edit): Json<EpisodeEdit>,
) -> Result<Json<EpisodeInfo>, Problem> {
    Calls::staff(api, login, mount.name(), name).edit(episode, edit).await
}

/// Download or play an episode
///
/// The episode need not be public. `Range` requests are supported.
#[utoipa::path(
    get, path = "/mounts/{mount}/shows/{name}/episodes/{episode}/audio", tag = "shows", params(MountPath, NamePath, EpisodePath, AudioChoice),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_episode(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Query(choice): Query<AudioChoice>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    Calls::staff(api, login, mount.name(), name).audio(episode, choice.audio(), &headers).await
}

/// Replace the audio of an episode
///
/// Send the file in chunks, as for `POST /tracks`. The upload is complete when `state` is `added`.
/// The episode loses its trim and its chapters. If a past broadcast has no episode, this creates one.
#[utoipa::path(
    post, path = "/mounts/{mount}/shows/{name}/episodes/{episode}/audio", tag = "shows", params(MountPath, NamePath, EpisodePath, Chunk),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadShowAudioReply))
)]
async fn replace_episode_audio(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Query(chunk): Query<Chunk>,
    body: Request,
) -> Result<Json<UploadShowAudioReply>, Problem> {
    Calls::staff(api, login, mount.name(), name).upload((episode, true), chunk, body).await
}

/// List the files that were uploaded for broadcasts
#[utoipa::path(
    get, path = "/uploads", tag = "shows", params(Paging, MountFilter, ShowFilter),
    responses((status = 200, description = "The files, by their broadcast", body = Page<UploadInfo>))
)]
async fn list_uploads(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(MountFilter { mount }): Query<MountFilter>,
    Query(ShowFilter { show }): Query<ShowFilter>,
) -> Result<Json<Page<UploadInfo>>, Problem> {
    Calls::staff(api, login, mount.unwrap_or_default(), show.unwrap_or_default()).uploads(paging).await
}

/// Upload the file that plays during a broadcast
///
/// Send the file in chunks, as for `POST /tracks`. The upload is complete when `state` is `added`.
#[utoipa::path(
    post, path = "/mounts/{mount}/shows/{name}/broadcasts/{date}/upload", tag = "shows", params(MountPath, NamePath, DatePath, Chunk),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadShowAudioReply))
)]
async fn put_upload(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
    Query(chunk): Query<Chunk>,
    body: Request,
) -> Result<Json<UploadShowAudioReply>, Problem> {
    Calls::staff(api, login, mount.name(), name).upload((date, false), chunk, body).await
}

/// Download or play the file that was uploaded for a broadcast
#[utoipa::path(
    get, path = "/mounts/{mount}/shows/{name}/broadcasts/{date}/upload", tag = "shows", params(MountPath, NamePath, DatePath),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_upload(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    Calls::staff(api, login, mount.name(), name).audio(date, "upload", &headers).await
}

/// Delete the file that was uploaded for a broadcast
#[utoipa::path(
    delete, path = "/mounts/{mount}/shows/{name}/broadcasts/{date}/upload", tag = "shows", params(MountPath, NamePath, DatePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_upload(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
) -> Result<StatusCode, Problem> {
    Calls::staff(api, login, mount.name(), name).delete_upload(date).await
}
