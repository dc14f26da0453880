//! The sources that are connected now.

use autoradio_proto::admin::{
    GetMountRequest, KickSourceRequest, ListMountsRequest, MountInfo, TakeOverRequest, admin_server::Admin,
};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::MountPath};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_sources))
        .routes(routes!(get_source, kick_source))
        .routes(routes!(dismiss_lost_source))
        .routes(routes!(take_over))
}

/// The encoder, relay or transcoder that holds a mount.
#[derive(Serialize, ToSchema)]
struct Source {
    mount: String,
    /// `source`, `dj`, `relay` or `transcoder`; `nothing` while no audio arrives.
    kind: String,
    /// Empty for the mount's own user.
    dj: String,
    address: String,
    user_agent: String,
    /// The node that the source is connected to.
    node: String,
    codec: String,
    content_type: String,
    bitrate_bits_per_s: u64,
    since_ms: Option<u64>,
    /// Whether the source holds the mount although no audio arrives.
    waiting: bool,
}

impl Source {
    fn of(mount: MountInfo) -> Option<Self> {
        let playing = mount.playing.unwrap_or_default();
        (!mount.origin.is_empty() && mount.fallback.is_empty() && playing.kind != "playout").then_some(Self {
            mount: mount.name,
            kind: playing.kind,
            dj: mount.dj,
            address: mount.source,
            user_agent: mount.user_agent,
            node: mount.origin,
            codec: mount.codec,
            content_type: mount.content_type,
            bitrate_bits_per_s: mount.bitrate_bits_per_s,
            since_ms: playing.since_ms,
            waiting: mount.waiting,
        })
    }
}

/// List the sources of all mounts
#[utoipa::path(
    get, path = "/sources", tag = "sources", params(Paging),
    responses((status = 200, description = "The sources, by mount", body = Page<Source>))
)]
async fn list_sources(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Source>>, Problem> {
    let mounts = api.admin.list_mounts(login.request(ListMountsRequest {})).await?.into_inner().mounts;
    paging.page(mounts.into_iter().filter_map(Source::of).collect(), |source: &Source| source.mount.clone()).map(Json)
}

/// Get the source of a mount
#[utoipa::path(
    get, path = "/mounts/{mount}/source", tag = "sources", params(MountPath),
    responses((status = 200, description = "The source", body = Source))
)]
async fn get_source(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
) -> Result<Json<Source>, Problem> {
    let info = api.admin.get_mount(login.request(GetMountRequest { name: mount.name() })).await?.into_inner();
    Source::of(info).map(Json).ok_or_else(|| Problem::not_found(format!("{} has no source", mount.name())))
}

/// Dismiss the notice that a mount has lost its source
#[utoipa::path(
    delete, path = "/mounts/{mount}/lost-source", tag = "sources", params(MountPath),
    responses((status = 204, description = "Dismissed"))
)]
async fn dismiss_lost_source(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
) -> Result<StatusCode, Problem> {
    api.admin.dismiss_lost_source(&login.requester(), &mount.name()).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Disconnect the source of a mount
#[utoipa::path(
    delete, path = "/mounts/{mount}/source", tag = "sources", params(MountPath),
    responses((status = 204, description = "Disconnected"))
)]
async fn kick_source(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
) -> Result<StatusCode, Problem> {
    api.admin.kick_source(login.request(KickSourceRequest { mount: mount.name() })).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewTakeover {
    /// A DJ, or the mount's own user.
    #[schema(example = "source")]
    user: String,
}

#[derive(Serialize, ToSchema)]
struct Takeover {
    /// How long the mount waits for the user's encoder.
    open_ms: u64,
}

/// Give a mount to a user, regardless of priorities
#[utoipa::path(
    post, path = "/mounts/{mount}/takeover", tag = "sources", params(MountPath), request_body = NewTakeover,
    responses((status = 200, description = "The user goes on air as soon as they are connected", body = Takeover))
)]
async fn take_over(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(new): Json<NewTakeover>,
) -> Result<Json<Takeover>, Problem> {
    let reply = api.admin.take_over(login.request(TakeOverRequest { mount: mount.name(), user: new.user })).await?;
    Ok(Json(Takeover { open_ms: reply.into_inner().open_ms }))
}
