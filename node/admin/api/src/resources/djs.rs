//! The DJs of a mount, and their weekly slots.

use autoradio_proto::admin::{
    CreateDjRequest, DeleteDjRequest, DjInfo, DjSettings, EditDjRequest, InviteDjRequest, InviteUserReply,
    ListDjsRequest, ResetDjPasswordRequest, admin_server::Admin, passwords_server::Passwords,
};
use autoradio_settings::ETag;
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Editor, Tagged, Writer, created, tagged},
    chosen_password::{ChosenPassword, chosen_password},
    params::{MountPath, NamePath},
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_all_djs))
        .routes(routes!(list_djs, create_dj))
        .routes(routes!(get_mount_dj, edit_dj, delete_dj))
        .routes(routes!(reset_dj_password))
        .routes(routes!(invite_dj))
}

#[derive(Serialize, ToSchema)]
struct Dj {
    #[serde(flatten)]
    info: DjInfo,
    mount: String,
    /// The value for `If-Match`.
    etag: String,
}

impl Dj {
    fn new(mount: String, info: DjInfo) -> Self {
        Self { etag: ETag::of_dj(&info).to_string(), info, mount }
    }

    fn key(&self) -> String {
        format!("{} {}", self.mount, self.info.name)
    }

    fn with_etag(self) -> Tagged<Self> {
        tagged(ETag::of_dj(&self.info), self)
    }
}

#[derive(Deserialize, ToSchema)]
struct NewDj {
    #[schema(example = "ada")]
    name: String,
    /// Without it, the node generates a password.
    password: Option<String>,
    #[serde(flatten)]
    #[schema(value_type = DjSettings)]
    settings: Map<String, Value>,
}

/// A field that is missing or null stays unchanged. A DJ who loses their last slot has no time, unless `any_time` is true.
#[derive(Deserialize, ToSchema)]
struct DjChange {
    #[serde(flatten)]
    #[schema(value_type = DjSettings)]
    settings: Map<String, Value>,
    /// The settings to reset, by their `name` or `field` in `/resources/dj/settings`.
    #[serde(default)]
    clear: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct DjWithPassword {
    dj: Dj,
    /// It is returned only once, because only its hash is stored. Empty if the request gave it.
    password: String,
}

async fn of_mount(api: &Api, login: &Login, mount: &MountPath) -> Result<Vec<Dj>, Problem> {
    let djs = api.admin.list_djs(login.request(ListDjsRequest { mount: mount.name() })).await?.into_inner().djs;
    Ok(djs.into_iter().map(|info| Dj::new(mount.name(), info)).collect())
}

async fn find(api: &Api, login: &Login, mount: &MountPath, name: &str) -> Result<Dj, Problem> {
    let found = of_mount(api, login, mount).await?.into_iter().find(|dj| dj.info.name == name);
    found.ok_or_else(|| Problem::not_found(format!("{} has no DJ {name}", mount.name())))
}

/// List the DJs of all mounts
#[utoipa::path(get, path = "/djs", tag = "djs", params(Paging), responses((status = 200, description = "The DJs, by mount and name", body = Page<Dj>)))]
async fn list_all_djs(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Dj>>, Problem> {
    let all = api.admin.all_djs(&login.requester()).await?;
    paging.page(all.into_iter().map(|(mount, info)| Dj::new(mount, info)).collect(), Dj::key).map(Json)
}

/// List the DJs of a mount
#[utoipa::path(
    get, path = "/mounts/{mount}/djs", tag = "djs", params(MountPath, Paging),
    responses((status = 200, description = "The DJs, by name", body = Page<Dj>))
)]
async fn list_djs(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Dj>>, Problem> {
    paging.page(of_mount(&api, &login, &mount).await?, Dj::key).map(Json)
}

/// Add a DJ
#[utoipa::path(
    post, path = "/mounts/{mount}/djs", tag = "djs", params(MountPath), request_body = NewDj,
    responses((status = 201, description = "The DJ and their password", body = DjWithPassword))
)]
async fn create_dj(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(new): Json<NewDj>,
) -> Result<Created<DjWithPassword>, Problem> {
    let dj = DjInfo::new(new.name, durations::settings(new.settings.into())?.unwrap_or_default());
    let request = CreateDjRequest { mount: mount.name(), dj: Some(dj), password: chosen_password(new.password)? };
    let reply = api.admin.create_dj(login.request(request)).await?.into_inner();
    Ok(created(DjWithPassword { dj: Dj::new(mount.name(), reply.dj.unwrap_or_default()), password: reply.password }))
}

/// Get a DJ
#[utoipa::path(
    get, path = "/mounts/{mount}/djs/{name}", tag = "djs", params(MountPath, NamePath),
    responses((status = 200, description = "The DJ", body = Dj, headers(("ETag" = String))))
)]
async fn get_mount_dj(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(dj): Path<NamePath>,
) -> Result<Tagged<Dj>, Problem> {
    find(&api, &login, &mount, &dj.name).await.map(Dj::with_etag)
}

/// Change a DJ
///
/// The password stays the same.
#[utoipa::path(
    patch, path = "/mounts/{mount}/djs/{name}", tag = "djs", params(MountPath, NamePath), request_body = DjChange,
    responses((status = 200, description = "The DJ", body = Dj, headers(("ETag" = String))))
)]
async fn edit_dj(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
    Path(dj): Path<NamePath>,
    Json(change): Json<DjChange>,
) -> Result<Tagged<Dj>, Problem> {
    let DjChange { mut settings, mut clear } = change;
    if settings.get("slots").and_then(Value::as_array).is_some_and(Vec::is_empty) {
        clear.push("slots".into());
    }
    settings.retain(|_, value| !value.is_null());
    let settings = durations::settings(settings.into())?;
    let request = EditDjRequest { mount: mount.name(), name: dj.name, settings, clear };
    let reply = api.admin.edit_dj(editor.request(request)).await?.into_inner();
    Ok(Dj::new(mount.name(), reply.dj.unwrap_or_default()).with_etag())
}

/// Set or generate a new password for a DJ
///
/// Their console sessions end, and an encoder that used the old password is disconnected.
#[utoipa::path(
    post, path = "/mounts/{mount}/djs/{name}/password", tag = "djs", params(MountPath, NamePath),
    request_body = Option<ChosenPassword>,
    responses((status = 200, description = "The DJ and their password", body = DjWithPassword))
)]
async fn reset_dj_password(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(dj): Path<NamePath>,
    body: Option<Json<ChosenPassword>>,
) -> Result<Json<DjWithPassword>, Problem> {
    let request = ResetDjPasswordRequest { mount: mount.name(), name: dj.name, password: ChosenPassword::of(body)? };
    let reply = api.admin.reset_dj_password(login.request(request)).await?.into_inner();
    Ok(Json(DjWithPassword { dj: Dj::new(mount.name(), reply.dj.unwrap_or_default()), password: reply.password }))
}

/// Invite a DJ
///
/// The DJ chooses their password at the link. It works once, within 7 days, and replaces their earlier link.
#[utoipa::path(
    post, path = "/mounts/{mount}/djs/{name}/invitation", tag = "djs", params(MountPath, NamePath),
    responses((status = 201, description = "The invitation and its link", body = InviteUserReply))
)]
async fn invite_dj(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(dj): Path<NamePath>,
) -> Result<Created<InviteUserReply>, Problem> {
    let request = InviteDjRequest { mount: mount.name(), name: dj.name };
    Ok(created(api.admin.invite_dj(login.request(request)).await?.into_inner()))
}

/// Delete a DJ
///
/// The DJ moves to the bin, and is disconnected.
#[utoipa::path(
    delete, path = "/mounts/{mount}/djs/{name}", tag = "djs", params(MountPath, NamePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_dj(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
    Path(dj): Path<NamePath>,
) -> Result<StatusCode, Problem> {
    let deleted =
        api.admin.delete_dj(editor.request(DeleteDjRequest { mount: mount.name(), name: dj.name.clone() })).await;
    // The service reports a missing DJ as an invalid argument, for the sake of radioctl's exit code.
    if deleted.as_ref().is_err_and(|status| status.code() == tonic::Code::InvalidArgument) {
        find(&api, &editor.login, &mount, &dj.name).await?;
    }
    deleted?;
    Ok(StatusCode::NO_CONTENT)
}
