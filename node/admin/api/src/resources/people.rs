//! Users and the audit log.

use autoradio_admin::PeopleService;
use autoradio_proto::admin::{
    AddUserRequest, AuditEntry, AuditRequest, DeleteUserRequest, EditUserRequest, GrantInfo, ListUsersRequest,
    ResetUserPasswordRequest, SetAuthRequest, UserInfo, UserReply, people_server::People,
};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Writer, created},
    chosen_password::{ChosenPassword, chosen_password},
    params::{NamePath, Search},
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_users, create_user))
        .routes(routes!(edit_user, delete_user))
        .routes(routes!(list_grants))
        .routes(routes!(reset_user_password))
        .routes(routes!(get_auth, set_auth))
        .routes(routes!(list_audit_entries))
}

fn service(api: &Api) -> PeopleService {
    PeopleService::new(api.node.clone())
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewUser {
    #[schema(example = "anna")]
    name: String,
    /// `owner`, `operator` or `viewer`.
    #[schema(example = "viewer")]
    role: String,
    /// An operator's mount, or the start of the paths of their mounts, such as `/dj/`.
    prefix: Option<String>,
    /// Without it, the node generates a password.
    password: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct UserWithPassword {
    user: UserInfo,
    /// It is returned only once, because only its hash is stored. Empty if the request gave it.
    password: String,
}

impl From<UserReply> for UserWithPassword {
    fn from(reply: UserReply) -> Self {
        Self { user: reply.user.unwrap_or_default(), password: reply.password }
    }
}

/// List the users
#[utoipa::path(get, path = "/users", tag = "people", params(Paging), responses((status = 200, description = "The users, by name", body = Page<UserInfo>)))]
async fn list_users(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<UserInfo>>, Problem> {
    let users = service(&api).list_users(login.request(ListUsersRequest {})).await?.into_inner().users;
    paging.page(users, |user| user.name.clone()).map(Json)
}

/// Add a user
#[utoipa::path(
    post, path = "/users", tag = "people", request_body = NewUser,
    responses((status = 201, description = "The user and their password", body = UserWithPassword))
)]
async fn create_user(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewUser>,
) -> Result<Created<UserWithPassword>, Problem> {
    let (prefix, password) = (new.prefix.unwrap_or_default(), chosen_password(new.password)?);
    let request = AddUserRequest { name: new.name, role: new.role, prefix, password, ..Default::default() };
    Ok(created(service(&api).add_user(login.request(request)).await?.into_inner().into()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct UserChange {
    /// `owner`, `operator` or `viewer`. It replaces all of the user's roles.
    #[schema(example = "viewer")]
    role: String,
    /// An operator's mounts, or the starts of their paths.
    #[serde(default)]
    prefixes: Vec<String>,
}

/// Change a user's role and mounts
///
/// The API tokens and signed links that the new role could not make end.
#[utoipa::path(
    patch, path = "/users/{name}", tag = "people", params(NamePath), request_body = UserChange,
    responses((status = 200, description = "The user", body = UserInfo))
)]
async fn edit_user(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(user): Path<NamePath>,
    Json(change): Json<UserChange>,
) -> Result<Json<UserInfo>, Problem> {
    let request = EditUserRequest { name: user.name, role: change.role, prefixes: change.prefixes };
    Ok(Json(service(&api).edit_user(login.request(request)).await?.into_inner().user.unwrap_or_default()))
}

#[derive(Serialize, ToSchema)]
struct Grants {
    items: Vec<GrantInfo>,
}

/// List the lasting access that a user has made
///
/// API tokens and signed links end with the user. The others go on working.
#[utoipa::path(
    get, path = "/users/{name}/grants", tag = "people", params(NamePath),
    responses((status = 200, description = "API tokens, links, users and passwords", body = Grants))
)]
async fn list_grants(
    State(api): State<Api>,
    login: Login,
    Path(user): Path<NamePath>,
) -> Result<Json<Grants>, Problem> {
    let request = DeleteUserRequest { name: user.name, keep_tokens: false, dry_run: true };
    Ok(Json(Grants { items: service(&api).delete_user(login.request(request)).await?.into_inner().grants }))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct LockOut {
    /// `false` keeps the API tokens and signed links that the user made.
    revoke_tokens: Option<bool>,
}

/// Delete a user
///
/// Their sessions end at every node, and so do the API tokens, links, invitations and join tokens that they made.
#[utoipa::path(delete, path = "/users/{name}", tag = "people", params(NamePath, LockOut), responses((status = 204, description = "Deleted")))]
async fn delete_user(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(user): Path<NamePath>,
    Query(query): Query<LockOut>,
) -> Result<StatusCode, Problem> {
    let keep_tokens = query.revoke_tokens == Some(false);
    service(&api)
        .delete_user(login.request(DeleteUserRequest { name: user.name, keep_tokens, dry_run: false }))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Set or generate a new password for a user
#[utoipa::path(
    post, path = "/users/{name}/password", tag = "people", params(NamePath, LockOut),
    request_body = Option<ChosenPassword>,
    responses((status = 200, description = "The user and their password", body = UserWithPassword))
)]
async fn reset_user_password(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(user): Path<NamePath>,
    Query(query): Query<LockOut>,
    body: Option<Json<ChosenPassword>>,
) -> Result<Json<UserWithPassword>, Problem> {
    let (keep_tokens, password) = (query.revoke_tokens == Some(false), ChosenPassword::of(body)?);
    let request = ResetUserPasswordRequest { name: user.name, keep_tokens, password, ..Default::default() };
    Ok(Json(service(&api).reset_user_password(login.request(request)).await?.into_inner().into()))
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ClientAuth {
    /// Whether the nodes' administrators and trusted networks must log in on port 2379 too. All others always must.
    enabled: bool,
}

/// Get whether port 2379 needs a login
#[utoipa::path(get, path = "/auth", tag = "people", responses((status = 200, description = "The state", body = ClientAuth)))]
async fn get_auth(State(api): State<Api>, login: Login) -> Result<Json<ClientAuth>, Problem> {
    let reply = service(&api).list_users(login.request(ListUsersRequest {})).await?;
    Ok(Json(ClientAuth { enabled: reply.into_inner().enabled }))
}

/// Set whether port 2379 needs a login
#[utoipa::path(put, path = "/auth", tag = "people", request_body = ClientAuth, responses((status = 200, description = "The state", body = ClientAuth)))]
async fn set_auth(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(auth): Json<ClientAuth>,
) -> Result<Json<ClientAuth>, Problem> {
    service(&api).set_auth(login.request(SetAuthRequest { enabled: auth.enabled })).await?;
    Ok(Json(auth))
}

/// Read the audit log
#[utoipa::path(
    get, path = "/audit", tag = "people", params(Paging, Search),
    responses((status = 200, description = "The entries, newest first", body = Page<AuditEntry>))
)]
async fn list_audit_entries(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Page<AuditEntry>>, Problem> {
    let mut entries = service(&api).audit(login.request(AuditRequest { limit: 0 })).await?.into_inner().entries;
    let matches = search.matcher();
    entries.retain(|it| matches(&[&it.who, &it.from, &it.action, &it.target, &it.old, &it.new]));
    paging.page(entries, |entry| entry.seq.to_string()).map(Json)
}
