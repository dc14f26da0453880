//! Creates, reads, changes and deletes a mount.

use autoradio_proto::admin::{
    CreateLinkRequest, CreateMountReply, CreateMountRequest, DeleteMountRequest, EditMountRequest, GetMountRequest,
    MountInfo, MountSettings, ResetPasswordRequest, admin_server::Admin,
};
use autoradio_settings::ETag;
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Editor, Tagged, Writer, created, tagged},
    chosen_password::{ChosenPassword, chosen_password},
    params::MountPath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Message, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(create_mount))
        .routes(routes!(get_mount, edit_mount, delete_mount))
        .routes(routes!(reset_mount_password))
        .routes(routes!(create_link))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewMount {
    #[schema(example = "/live.mp3")]
    name: String,
    /// The encoder's user name. The default is `source`.
    username: Option<String>,
    /// Without it, the node generates a password.
    password: Option<String>,
    /// A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<MountSettings>)]
    settings: serde_json::Value,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct MountChange {
    username: Option<String>,
    /// A setting that is missing, null or an empty list stays unchanged. A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<MountSettings>)]
    settings: serde_json::Value,
    /// The settings to reset to their defaults, by their `name` in `/mount-settings`.
    #[serde(default)]
    clear: Vec<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ChangeQuery {
    /// Checks the settings, and stores nothing.
    dry_run: Option<bool>,
}

#[derive(Serialize, ToSchema)]
struct MountWithPassword {
    mount: MountInfo,
    /// The encoder's password. It is returned only once, because only its hash is stored. Empty if the request gave it.
    password: String,
}

impl From<CreateMountReply> for MountWithPassword {
    fn from(reply: CreateMountReply) -> Self {
        Self { mount: reply.mount.unwrap_or_default(), password: reply.password }
    }
}

#[derive(Serialize, ToSchema)]
struct Mount {
    #[serde(flatten)]
    info: MountInfo,
    /// `warnings` in their parts.
    warning_messages: Vec<Message>,
}

fn with_etag(info: MountInfo) -> Tagged<Mount> {
    let etag = ETag::of_mount(&info.username, info.settings.as_ref());
    tagged(etag, Mount { warning_messages: Message::list(&info.warnings), info })
}

/// Create a mount
#[utoipa::path(
    post, path = "/mounts", tag = "mounts", request_body = NewMount,
    responses((status = 201, description = "The mount and its password", body = MountWithPassword))
)]
async fn create_mount(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewMount>,
) -> Result<Created<MountWithPassword>, Problem> {
    let settings = durations::settings(new.settings)?;
    let (username, password) = (new.username.unwrap_or_default(), chosen_password(new.password)?);
    let request = CreateMountRequest { name: new.name, username, settings, password };
    Ok(created(api.admin.create_mount(login.request(request)).await?.into_inner().into()))
}

/// Get a mount
///
/// The `ETag` covers `username` and `settings`.
#[utoipa::path(
    get, path = "/mounts/{mount}", tag = "mounts", params(MountPath),
    responses((status = 200, description = "The mount", body = Mount, headers(("ETag" = String))))
)]
async fn get_mount(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
) -> Result<Tagged<Mount>, Problem> {
    Ok(with_etag(api.admin.get_mount(login.request(GetMountRequest { name: mount.name() })).await?.into_inner()))
}

/// Change a mount
#[utoipa::path(
    patch, path = "/mounts/{mount}", tag = "mounts", params(MountPath, ChangeQuery), request_body = MountChange,
    responses((status = 200, description = "The mount", body = Mount, headers(("ETag" = String))))
)]
async fn edit_mount(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
    Query(query): Query<ChangeQuery>,
    Json(change): Json<MountChange>,
) -> Result<Tagged<Mount>, Problem> {
    let MountChange { username, settings, clear } = change;
    let (settings, dry_run) = (durations::settings(settings)?, query.dry_run.unwrap_or_default());
    let request =
        EditMountRequest { name: mount.name(), settings, username, clear, dry_run, ..EditMountRequest::default() };
    Ok(with_etag(api.admin.edit_mount(editor.request(request)).await?.into_inner()))
}

/// Delete a mount
#[utoipa::path(delete, path = "/mounts/{mount}", tag = "mounts", params(MountPath), responses((status = 204, description = "Deleted")))]
async fn delete_mount(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_mount(editor.request(DeleteMountRequest { name: mount.name() })).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Set or generate a new password for a mount
///
/// Sources that logged in with the old password are disconnected.
#[utoipa::path(
    post, path = "/mounts/{mount}/password", tag = "mounts", params(MountPath),
    request_body = Option<ChosenPassword>,
    responses((status = 200, description = "The mount and its password", body = MountWithPassword))
)]
async fn reset_mount_password(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    body: Option<Json<ChosenPassword>>,
) -> Result<Json<MountWithPassword>, Problem> {
    let request = ResetPasswordRequest { name: mount.name(), password: ChosenPassword::of(body)? };
    Ok(Json(api.admin.reset_password(login.request(request)).await?.into_inner().into()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewSignedLink {
    /// For how many seconds the link admits new listeners. It may also be text, such as `"1h"`.
    #[schema(example = 3600)]
    #[serde(deserialize_with = "durations::seconds")]
    valid_s: u64,
}

#[derive(Serialize, ToSchema)]
struct SignedLink {
    stream_url: String,
    hls_url: String,
    playlist_url: String,
    player_url: String,
    /// The signed query, without the question mark. It is valid with every URL of the mount, at every node.
    query: String,
    expires_ms: u64,
}

/// Sign a link to a private mount
#[utoipa::path(
    post, path = "/mounts/{mount}/links", tag = "listeners", params(MountPath), request_body = NewSignedLink,
    responses((status = 200, description = "The signed URLs", body = SignedLink))
)]
async fn create_link(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Json(new): Json<NewSignedLink>,
) -> Result<Json<SignedLink>, Problem> {
    let request = CreateLinkRequest { mount: mount.name(), valid_s: new.valid_s };
    let link = api.admin.create_link(login.request(request)).await?.into_inner();
    Ok(Json(SignedLink {
        stream_url: link.stream_url,
        hls_url: link.hls_url,
        playlist_url: link.playlist_url,
        player_url: link.player_url,
        query: link.query,
        expires_ms: link.expires_ms,
    }))
}
