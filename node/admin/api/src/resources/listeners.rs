//! The listeners who are connected now, on all nodes.

use autoradio_proto::admin::ConnectedInfo;
use axum::{extract::State, http::StatusCode};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::params::{IdPath, MountPath, Search};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_listeners)).routes(routes!(kick_listener))
}

#[derive(Serialize, ToSchema)]
struct Listener {
    id: u64,
    ip: String,
    user_agent: String,
    connected_s: u64,
    /// The node that serves the listener.
    node: String,
    /// The audio that waits at the node, because the listener has not taken it yet. It is null for HLS.
    lag_ms: Option<u64>,
}

impl From<ConnectedInfo> for Listener {
    fn from(ConnectedInfo { id, ip, user_agent, connected_s, node, lag_ms }: ConnectedInfo) -> Self {
        Self { id, ip, user_agent, connected_s, node, lag_ms }
    }
}

#[derive(Serialize, ToSchema)]
struct Listeners {
    items: Vec<Listener>,
    /// The `cursor` of the next page. Null on the last page.
    #[schema(required)]
    next_cursor: Option<String>,
    /// The number of listeners on all pages.
    total: usize,
    /// How often a listener has missed audio or was dropped for being too slow, since each node started.
    slow: u64,
}

/// List the listeners of a mount
///
/// `q` searches the address, the user agent and the node.
#[utoipa::path(
    get, path = "/mounts/{mount}/listeners", tag = "listeners", params(MountPath, Paging, Search),
    responses((status = 200, description = "The listeners, longest connected first", body = Listeners))
)]
async fn list_listeners(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Listeners>, Problem> {
    let all = api.admin.connected_listeners(&login.requester(), &mount.name()).await?;
    let matches = search.matcher();
    let found = all.listeners.into_iter().map(Listener::from).filter(|it| matches(&[&it.ip, &it.user_agent, &it.node]));
    let Page { items, next_cursor, total } =
        paging.page(found.collect(), |listener: &Listener| listener.id.to_string())?;
    Ok(Json(Listeners { items, next_cursor, total, slow: all.slow }))
}

/// Disconnect a listener
///
/// This needs no majority. To keep the listener from reconnecting, add a ban.
#[utoipa::path(
    delete, path = "/mounts/{mount}/listeners/{id}", tag = "listeners", params(MountPath, IdPath),
    responses((status = 204, description = "Disconnected"))
)]
async fn kick_listener(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(listener): Path<IdPath>,
) -> Result<StatusCode, Problem> {
    api.admin.kick_listener(&login.requester(), &mount.name(), listener.id).await?;
    Ok(StatusCode::NO_CONTENT)
}
