//! The routes for episodes that have no broadcast, and for the covers of episodes.

use autoradio_machine::COVER_BYTES_MAX;
use autoradio_proto::admin::{
    DeleteEpisodeRequest, EpisodeEdit, EpisodeInfo, SetEpisodeCoverRequest, UploadShowAudioReply,
    UploadShowAudioRequest, episodes_server::Episodes,
};
use axum::{
    extract::{Request, State},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use bytes::Bytes;
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{CHUNK_TIMEOUT, Calls, Chunk, EpisodePath};
use crate::{
    auth::Login,
    resources::params::{MountPath, NamePath},
    web::{Api, Json, Path, Problem, Query, download::Binary, read_body},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(add_episode)).routes(routes!(delete_episode)).routes(routes!(
        get_episode_cover,
        put_episode_cover,
        delete_episode_cover
    ))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct NewEpisode {
    /// Default: the file's name without its extension.
    title: Option<String>,
    /// When it becomes public, in milliseconds since 1970. Default: now.
    publish_ms: Option<u64>,
    /// The number of its season.
    season: Option<u32>,
    /// Its number.
    number: Option<u32>,
    /// The guid that it had at an earlier host.
    guid: Option<String>,
    /// Keeps it from the public until it is restored.
    withdrawn: Option<bool>,
}

/// Upload an episode that has no broadcast
///
/// Send the file in chunks, as for `POST /tracks`, with the same parameters each time. The upload is complete when
/// `state` is `added`. Set the description afterwards.
#[utoipa::path(
    post, path = "/mounts/{mount}/shows/{name}/episodes", tag = "shows", params(MountPath, NamePath, Chunk, NewEpisode),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The state of the upload", body = UploadShowAudioReply))
)]
async fn add_episode(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Query(chunk): Query<Chunk>,
    Query(NewEpisode { title, publish_ms, season, number, guid, withdrawn }): Query<NewEpisode>,
    body: Request,
) -> Result<Json<UploadShowAudioReply>, Problem> {
    let new_episode = Some(EpisodeEdit { title, publish_ms, season, number, guid, withdrawn, ..Default::default() });
    let purpose = UploadShowAudioRequest { new_episode, ..Default::default() };
    Calls::staff(api, login, mount.name(), name).send_chunk(purpose, chunk, body).await
}

/// Delete an uploaded episode
///
/// It moves to the bin. The episode of a broadcast can only be withdrawn.
#[utoipa::path(
    delete, path = "/mounts/{mount}/shows/{name}/episodes/{episode}", tag = "shows", params(MountPath, NamePath, EpisodePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_episode(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
) -> Result<StatusCode, Problem> {
    let calls = Calls::staff(api, login, mount.name(), name);
    calls.api.require_majority().await?;
    calls.api.admin.delete_episode(calls.request(|mount, show| DeleteEpisodeRequest { mount, show, episode })).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set_cover(calls: Calls, episode: String, picture: Bytes) -> Result<Json<EpisodeInfo>, Problem> {
    calls.api.require_majority().await?;
    let request = calls.request(|mount, show| SetEpisodeCoverRequest { mount, show, episode, picture });
    Ok(Json(calls.api.admin.set_episode_cover(request).await?.into_inner()))
}

/// Get an episode's own cover
#[utoipa::path(
    get, path = "/mounts/{mount}/shows/{name}/episodes/{episode}/cover", tag = "shows", params(MountPath, NamePath, EpisodePath),
    responses((status = 200, description = "The picture", body = Binary, content_type = "image/*"))
)]
async fn get_episode_cover(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    Calls::staff(api, login, mount.name(), name).audio(episode, "cover", &headers).await
}

/// Give an episode its own cover
///
/// The body is a JPEG or PNG file of up to 2 MiB.
#[utoipa::path(
    put, path = "/mounts/{mount}/shows/{name}/episodes/{episode}/cover", tag = "shows", params(MountPath, NamePath, EpisodePath),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn put_episode_cover(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
    request: Request,
) -> Result<Json<EpisodeInfo>, Problem> {
    let picture = read_body(request, COVER_BYTES_MAX, CHUNK_TIMEOUT).await?;
    if picture.is_empty() {
        return Err(Problem::invalid("the picture is empty; send its file as the body"));
    }
    set_cover(Calls::staff(api, login, mount.name(), name), episode, picture).await
}

/// Remove an episode's own cover
#[utoipa::path(
    delete, path = "/mounts/{mount}/shows/{name}/episodes/{episode}/cover", tag = "shows", params(MountPath, NamePath, EpisodePath),
    responses((status = 200, description = "The episode", body = EpisodeInfo))
)]
async fn delete_episode_cover(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(EpisodePath { episode }): Path<EpisodePath>,
) -> Result<Json<EpisodeInfo>, Problem> {
    set_cover(Calls::staff(api, login, mount.name(), name), episode, Bytes::new()).await
}
