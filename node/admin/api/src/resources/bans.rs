//! Bans, which apply to the listeners of all mounts.

use autoradio_proto::admin::{AddBansRequest, BanInfo, DeleteBansRequest, ListBansRequest, admin_server::Admin};
use axum::{extract::State, http::StatusCode};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Writer, created},
    params::Search,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_bans, create_ban, delete_ban))
}

/// A ban has either a network or a user agent.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
struct NewBan {
    /// An address or a network, such as `203.0.113.9` or `2001:db8::/32`.
    #[schema(example = "203.0.113.9")]
    network: Option<String>,
    /// Bans every user agent that contains this text, in any case.
    user_agent: Option<String>,
    /// Without an end, the ban is permanent.
    until_ms: Option<u64>,
    reason: Option<String>,
    /// Whether an existing ban gets the new end and reason. Otherwise it is a conflict.
    replace: bool,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct BanTarget {
    network: Option<String>,
    user_agent: Option<String>,
}

fn target(network: Option<String>, user_agent: Option<String>) -> BanInfo {
    BanInfo { network: network.unwrap_or_default(), user_agent: user_agent.unwrap_or_default(), ..BanInfo::default() }
}

/// List the bans
#[utoipa::path(
    get, path = "/bans", tag = "listeners", params(Paging, Search),
    responses((status = 200, description = "The active bans", body = Page<BanInfo>))
)]
async fn list_bans(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Page<BanInfo>>, Problem> {
    let mut bans = api.admin.list_bans(login.request(ListBansRequest {})).await?.into_inner().bans;
    let matches = search.matcher();
    bans.retain(|ban| matches(&[&ban.network, &ban.user_agent, &ban.reason]));
    paging.page(bans, |ban| format!("{} {}", ban.network, ban.user_agent)).map(Json)
}

/// Add a ban
///
/// Connected listeners who match it are disconnected.
#[utoipa::path(post, path = "/bans", tag = "listeners", request_body = NewBan, responses((status = 201, description = "The ban", body = BanInfo)))]
async fn create_ban(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewBan>,
) -> Result<Created<BanInfo>, Problem> {
    let ban = BanInfo {
        until_ms: new.until_ms,
        reason: new.reason.unwrap_or_default(),
        ..target(new.network, new.user_agent)
    };
    let request = AddBansRequest { bans: vec![ban], replace: new.replace };
    let added = api.admin.add_bans(login.request(request)).await?.into_inner().added.pop();
    added.map(created).ok_or_else(|| Problem::conflict("this ban exists already"))
}

/// Delete a ban
///
/// Give either `network` or `user_agent`.
#[utoipa::path(delete, path = "/bans", tag = "listeners", params(BanTarget), responses((status = 204, description = "Deleted")))]
async fn delete_ban(
    State(api): State<Api>,
    Writer(login): Writer,
    Query(ban): Query<BanTarget>,
) -> Result<StatusCode, Problem> {
    let request = DeleteBansRequest { bans: vec![target(ban.network, ban.user_agent)] };
    let deleted = api.admin.delete_bans(login.request(request)).await?.into_inner().deleted;
    if deleted.is_empty() { Err(Problem::not_found("there is no such ban")) } else { Ok(StatusCode::NO_CONTENT) }
}
