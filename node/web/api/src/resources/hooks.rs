//! Webhooks.

use autoradio_proto::admin::{DeleteHookRequest, HookInfo, ListHooksRequest, ops_server::Ops};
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
    OpenApiRouter::default().routes(routes!(list_hooks, create_hook)).routes(routes!(delete_hook))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewHook {
    /// `source-up`, `source-down`, `title`, `listener-in`, `listener-out`, `node-down` or `node-up`.
    #[schema(example = "title")]
    event: String,
    #[schema(example = "https://example.org/hook")]
    url: String,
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
    Ok(created(
        api.admin.add_hook(login.request(HookInfo { id: 0, event: new.event, url: new.url })).await?.into_inner(),
    ))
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
