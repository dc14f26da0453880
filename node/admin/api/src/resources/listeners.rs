//! The listeners who are connected now, on all nodes.

use autoradio_admin::ConnectedListener;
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
}

impl From<ConnectedListener> for Listener {
    fn from(ConnectedListener { node, info }: ConnectedListener) -> Self {
        Self { id: info.id, ip: info.ip, user_agent: info.user_agent, connected_s: info.connected_s, node }
    }
}

/// List the listeners of a mount
///
/// `q` searches the address, the user agent and the node.
#[utoipa::path(
    get, path = "/mounts/{mount}/listeners", tag = "listeners", params(MountPath, Paging, Search),
    responses((status = 200, description = "The listeners, longest connected first", body = Page<Listener>))
)]
async fn list_listeners(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Page<Listener>>, Problem> {
    let all = api.admin.connected_listeners(&login.requester(), &mount.name()).await?;
    let matches = search.matcher();
    let found = all.into_iter().map(Listener::from).filter(|it| matches(&[&it.ip, &it.user_agent, &it.node]));
    paging.page(found.collect(), |listener: &Listener| listener.id.to_string()).map(Json)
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
