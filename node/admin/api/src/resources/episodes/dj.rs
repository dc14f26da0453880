//! The routes for the episodes and uploads of a DJ's own shows.

use autoradio_proto::admin::{EpisodeEdit, EpisodeInfo, UploadInfo, UploadShowAudioReply};
use axum::{
    extract::{Request, State},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{AudioChoice, Calls, Chunk, DatePath, EpisodePath, ShowFilter};
use crate::{
    auth::DjLogin,
    resources::params::NamePath,
    web::{Api, Json, Page, Paging, Path, Problem, Query, download::Binary},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_own_episodes))
        .routes(routes!(get_own_episode, edit_own_episode))
        .routes(routes!(download_own_episode, replace_own_episode_audio))
        .routes(routes!(list_own_uploads))
        .routes(routes!(put_own_upload, download_own_upload, delete_own_upload))
}

/// List the episodes of your shows
///
/// A page has at most 100 episodes.
#[utoipa::path(
    get, path = "/dj/episodes", tag = "dj", params(Paging, ShowFilter),
    responses((status = 200, description = "The episodes, newest first", body = Page<EpisodeInfo>))
)]
async fn list_own_episodes(
    State(api): State<Api>,
    login: DjLogin,
    Query(paging): Query<Paging>,
    Query(ShowFilter { show }): Query<ShowFilter>,
) -> Result<Json<Page<EpisodeInfo>>, Problem> {
    Calls::dj(api, login, show.unwrap_or_default()).list(paging).await
}

/// Get one of your episodes
#[utoipa::path(
    get, path = "/dj/shows/{name}/episodes/{episode}", tag = "dj", params(NamePath, EpisodePath),
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn get_own_episode(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
) -> Result<Json<EpisodeInfo>, Problem> {
    Calls::dj(api, login, name).get(episode).await
}

/// Name, trim, withdraw or restore one of your episodes
///
/// A trim takes a few seconds. To undo it, set both of its positions to 0.
#[utoipa::path(
    patch, path = "/dj/shows/{name}/episodes/{episode}", tag = "dj", params(NamePath, EpisodePath),
    request_body = EpisodeEdit,
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn edit_own_episode(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Json(edit): Json<EpisodeEdit>,
) -> Result<Json<EpisodeInfo>, Problem> {
    Calls::dj(api, login, name).edit(episode, edit).await
}

/// Download or play one of your episodes
///
/// The episode need not be public. `Range` requests are supported.
#[utoipa::path(
    get, path = "/dj/shows/{name}/episodes/{episode}/audio", tag = "dj", params(NamePath, EpisodePath, AudioChoice),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_own_episode(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Query(choice): Query<AudioChoice>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    Calls::dj(api, login, name).audio(episode, choice.audio(), &headers).await
}

/// Replace the audio of one of your episodes
///
/// Send the file in chunks, as for `POST /tracks`. The upload is complete when `state` is `added`.
/// The episode loses its trim and its chapters. If a past broadcast has no episode, this creates one.
#[utoipa::path(
    post, path = "/dj/shows/{name}/episodes/{episode}/audio", tag = "dj", params(NamePath, EpisodePath, Chunk),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadShowAudioReply))
)]
async fn replace_own_episode_audio(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    Query(chunk): Query<Chunk>,
    body: Request,
) -> Result<Json<UploadShowAudioReply>, Problem> {
    Calls::dj(api, login, name).upload((episode, true), chunk, body).await
}

/// List the files that were uploaded for your broadcasts
#[utoipa::path(
    get, path = "/dj/uploads", tag = "dj", params(Paging, ShowFilter),
    responses((status = 200, description = "The files, by their broadcast", body = Page<UploadInfo>))
)]
async fn list_own_uploads(
    State(api): State<Api>,
    login: DjLogin,
    Query(paging): Query<Paging>,
    Query(ShowFilter { show }): Query<ShowFilter>,
) -> Result<Json<Page<UploadInfo>>, Problem> {
    Calls::dj(api, login, show.unwrap_or_default()).uploads(paging).await
}

/// Upload the file that plays during one of your broadcasts
///
/// Send the file in chunks, as for `POST /tracks`. The upload is complete when `state` is `added`.
#[utoipa::path(
    post, path = "/dj/shows/{name}/broadcasts/{date}/upload", tag = "dj", params(NamePath, DatePath, Chunk),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadShowAudioReply))
)]
async fn put_own_upload(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
    Query(chunk): Query<Chunk>,
    body: Request,
) -> Result<Json<UploadShowAudioReply>, Problem> {
    Calls::dj(api, login, name).upload((date, false), chunk, body).await
}

/// Download or play the file that was uploaded for one of your broadcasts
#[utoipa::path(
    get, path = "/dj/shows/{name}/broadcasts/{date}/upload", tag = "dj", params(NamePath, DatePath),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_own_upload(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    Calls::dj(api, login, name).audio(date, "upload", &headers).await
}

/// Delete the file that was uploaded for one of your broadcasts
#[utoipa::path(
    delete, path = "/dj/shows/{name}/broadcasts/{date}/upload", tag = "dj", params(NamePath, DatePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_own_upload(
    State(api): State<Api>,
    login: DjLogin,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
) -> Result<StatusCode, Problem> {
    Calls::dj(api, login, name).delete_upload(date).await
}
