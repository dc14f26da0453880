//! Webhooks.

use autoradio_proto::admin::{DeleteHookRequest, HookInfo, ListHooksRequest, TestHookRequest, ops_server::Ops};
use axum::{extract::State, http::StatusCode};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Writer, created},
    params::IdPath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_hooks, create_hook))
        .routes(routes!(delete_hook))
        .routes(routes!(test_hook))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewHook {
    /// `source-up`, `source-down`, `title`, `listener-in`, `listener-out`, `node-down` or `node-up`.
    #[schema(example = "title")]
    event: String,
    /// It may have the placeholders `{artist}`, `{title}`, `{album}`, `{song}`, `{mount}`, `{dj}`, `{event}`, `{reason}`
    /// and `{node}`.
    #[schema(example = "https://example.org/hook")]
    url: String,
    /// `get` or `post`. Default: `get` if the URL has placeholders.
    method: Option<String>,
    /// Limits the events to those of one mount.
    mount: Option<String>,
}

/// List the webhooks
#[utoipa::path(get, path = "/hooks", tag = "events", params(Paging), responses((status = 200, description = "The webhooks", body = Page<HookInfo>)))]
async fn list_hooks(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<HookInfo>>, Problem> {
    let hooks = api.admin.list_hooks(login.request(ListHooksRequest {})).await?.into_inner().hooks;
    paging.page(hooks, |hook| hook.id.to_string()).map(Json)
}

/// Add a webhook
#[utoipa::path(post, path = "/hooks", tag = "events", request_body = NewHook, responses((status = 201, description = "The webhook", body = HookInfo)))]
async fn create_hook(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewHook>,
) -> Result<Created<HookInfo>, Problem> {
    let NewHook { event, url, method, mount } = new;
    let wanted = HookInfo { event, url, method: method.unwrap_or_default(), mount, ..HookInfo::default() };
    Ok(created(api.admin.add_hook(login.request(wanted)).await?.into_inner()))
}

/// Send a sample event
#[utoipa::path(post, path = "/hooks/{id}/test", tag = "events", params(IdPath), responses((status = 200, description = "The webhook; `last_delivery` has the outcome", body = HookInfo)))]
async fn test_hook(State(api): State<Api>, login: Login, Path(hook): Path<IdPath>) -> Result<Json<HookInfo>, Problem> {
    Ok(Json(api.admin.test_hook(login.request(TestHookRequest { id: hook.id })).await?.into_inner()))
}

/// Delete a webhook
#[utoipa::path(delete, path = "/hooks/{id}", tag = "events", params(IdPath), responses((status = 204, description = "Deleted")))]
async fn delete_hook(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(hook): Path<IdPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_hook(login.request(DeleteHookRequest { id: hook.id })).await?;
    Ok(StatusCode::NO_CONTENT)
}
