//! The listener accounts of a mount.

use autoradio_proto::admin::{
    AddListenersRequest, DeleteListenerRequest, ListListenersRequest, ListenerInfo, NewListener, admin_server::Admin,
};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Writer, created},
    params::{MountPath, NamePath},
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_accounts, create_account)).routes(routes!(delete_account))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewAccount {
    #[schema(example = "grace")]
    name: String,
    /// Without a password, the node generates one.
    password: Option<String>,
    /// Whether an existing account gets the new password. Otherwise it is a conflict.
    #[serde(default)]
    replace: bool,
}

#[derive(Serialize, ToSchema)]
struct AccountWithPassword {
    name: String,
    /// Empty unless it was generated. It is returned only once, because only its hash is stored.
    password: String,
}

/// List the listener accounts of a mount
#[utoipa::path(
    get, path = "/mounts/{mount}/accounts", tag = "listeners", params(MountPath, Paging),
    responses((status = 200, description = "The accounts, by name", body = Page<ListenerInfo>))
)]
async fn list_accounts(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ListenerInfo>>, Problem> {
    let reply = api.admin.list_listeners(login.request(ListListenersRequest { mount: mount.name() })).await?;
    paging.page(reply.into_inner().listeners, |account| account.name.clone()).map(Json)
}

/// Add a listener account
///
/// This turns on the mount's `require_account`.
#[utoipa::path(
    post, path = "/mounts/{mount}/accounts", tag = "listeners", params(MountPath), request_body = NewAccount,
    responses((status = 201, description = "The account", body = AccountWithPassword))
)]
async fn create_account(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(new): Json<NewAccount>,
) -> Result<Created<AccountWithPassword>, Problem> {
    let listener =
        NewListener { name: new.name.clone(), password: new.password.unwrap_or_default(), ..NewListener::default() };
    let request = AddListenersRequest { mount: mount.name(), listeners: vec![listener], replace: new.replace };
    let mut reply = api.admin.add_listeners(login.request(request)).await?.into_inner();
    match (reply.added.pop(), reply.rejected.pop()) {
        (Some(added), _) => Ok(created(AccountWithPassword { name: added.name, password: added.password })),
        (None, Some(rejected)) => Err(Problem::invalid(rejected.reason)),
        (None, None) => Err(Problem::conflict(format!("{} already has an account named {}", mount.name(), new.name))),
    }
}

/// Delete a listener account
#[utoipa::path(
    delete, path = "/mounts/{mount}/accounts/{name}", tag = "listeners", params(MountPath, NamePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_account(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(account): Path<NamePath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_listener(login.request(DeleteListenerRequest { mount: mount.name(), name: account.name })).await?;
    Ok(StatusCode::NO_CONTENT)
}
