//! Aliases: further addresses of mounts.

use autoradio_proto::admin::{
    AliasInfo, AliasSettings, DeleteAliasesRequest, EditAliasRequest, ListAliasesRequest, PutAliasesRequest,
    aliases_server::Aliases,
};
use axum::{extract::State, http::StatusCode};
use serde::Deserialize;
use utoipa::IntoParams;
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
    OpenApiRouter::default().routes(routes!(list_aliases, create_alias, replace_alias, delete_alias))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AliasAddress {
    /// The alias's address, such as `:8000/radio.mp3`.
    address: String,
}

/// List the aliases
#[utoipa::path(
    get, path = "/aliases", tag = "mounts", params(Paging, Search),
    responses((status = 200, description = "The aliases", body = Page<AliasInfo>))
)]
async fn list_aliases(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Page<AliasInfo>>, Problem> {
    let mut aliases = api.admin.list_aliases(login.request(ListAliasesRequest::default())).await?.into_inner().aliases;
    let matches = search.matcher();
    aliases.retain(|alias| matches(&[&alias.address, &alias.mount, &alias.show]));
    paging.page(aliases, |alias| alias.address.clone()).map(Json)
}

/// Add an alias
///
/// Every node opens the port that the address names.
#[utoipa::path(
    post, path = "/aliases", tag = "mounts", request_body = AliasSettings,
    responses((status = 201, description = "The alias", body = AliasInfo))
)]
async fn create_alias(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(alias): Json<AliasSettings>,
) -> Result<Created<AliasInfo>, Problem> {
    let request = PutAliasesRequest { aliases: vec![alias], ..PutAliasesRequest::default() };
    let mut reply = api.admin.put_aliases(login.request(request)).await?.into_inner();
    let added = reply.aliases.pop().filter(|_| reply.changed > 0);
    added.map(created).ok_or_else(|| Problem::conflict("this alias exists already"))
}

/// Replace an alias
///
/// If the body has another address, the alias moves to that address.
#[utoipa::path(
    put, path = "/aliases", tag = "mounts", params(AliasAddress), request_body = AliasSettings,
    responses((status = 200, description = "The alias", body = AliasInfo))
)]
async fn replace_alias(
    State(api): State<Api>,
    Writer(login): Writer,
    Query(AliasAddress { address }): Query<AliasAddress>,
    Json(alias): Json<AliasSettings>,
) -> Result<Json<AliasInfo>, Problem> {
    let request = EditAliasRequest { address, alias: Some(alias) };
    Ok(Json(api.admin.edit_alias(login.request(request)).await?.into_inner()))
}

/// Delete an alias
///
/// Listeners and sources that are connected through it stay connected.
#[utoipa::path(
    delete, path = "/aliases", tag = "mounts", params(AliasAddress),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_alias(
    State(api): State<Api>,
    Writer(login): Writer,
    Query(AliasAddress { address }): Query<AliasAddress>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_aliases(login.request(DeleteAliasesRequest { addresses: vec![address] })).await?;
    Ok(StatusCode::NO_CONTENT)
}
