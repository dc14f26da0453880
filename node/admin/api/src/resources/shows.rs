//! The shows of a mount, and their broadcasts.

use autoradio_proto::admin::{
    BroadcastInfo, ChangeBroadcastRequest, DeleteShowReply, DeleteShowRequest, ListBroadcastsRequest, ListShowsRequest,
    PutShowReply, PutShowRequest, ShowInfo, ShowSettings, change_broadcast_request::Change, shows_server::Shows,
};
use autoradio_settings::ETag;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Editor, Tagged, Writer, created, tagged},
    params::{MountPath, NamePath},
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_all_shows))
        .routes(routes!(list_shows, create_show))
        .routes(routes!(get_show, edit_show, delete_show))
        .routes(routes!(list_broadcasts))
        .routes(routes!(change_broadcast))
}

/// Absent settings and empty lists keep their values.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ShowChange {
    /// A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<ShowSettings>)]
    settings: serde_json::Value,
    /// The settings to reset, by their `name` or `field` in `/resources/show/settings`.
    #[serde(default)]
    clear: Vec<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ShowDeletion {
    /// Whether to delete the show even if it has episodes or uploaded files, which are deleted with it.
    delete_episodes: Option<bool>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Days {
    /// The first date, in the cluster's time zone. Default: today.
    #[param(example = "2027-01-04")]
    from: Option<String>,
    /// The number of days, at most 92. Default: 7.
    days: Option<u32>,
}

#[derive(Serialize, ToSchema)]
struct Broadcasts {
    /// The broadcasts by their start, including cancelled ones.
    broadcasts: Vec<BroadcastInfo>,
    /// The time zone of the local times.
    timezone: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct DatePath {
    /// The broadcast's `regular_start`, or only its date.
    #[param(example = "2027-01-05T20:00")]
    date: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum BroadcastState {
    Regular,
    Cancelled,
    Moved,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct BroadcastChange {
    state: BroadcastState,
    /// The new date and times of a moved broadcast.
    #[schema(example = "2027-01-06 18:00-20:00")]
    to: Option<String>,
}

async fn shows(api: &Api, login: &Login, mount: String) -> Result<Vec<ShowInfo>, Problem> {
    Ok(api.admin.list_shows(login.request(ListShowsRequest { mount })).await?.into_inner().shows)
}

fn lower_name(show: &ShowInfo) -> String {
    show.settings.as_ref().map(ShowSettings::name).unwrap_or_default().to_lowercase()
}

fn key(show: &ShowInfo) -> String {
    format!("{} {}", show.mount, lower_name(show))
}

/// List the shows of all mounts
#[utoipa::path(
    get, path = "/shows", tag = "shows", params(Paging),
    responses((status = 200, description = "The shows, by mount and name", body = Page<ShowInfo>))
)]
async fn list_all_shows(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ShowInfo>>, Problem> {
    paging.page(shows(&api, &login, String::new()).await?, key).map(Json)
}

/// List the shows of a mount
#[utoipa::path(
    get, path = "/mounts/{mount}/shows", tag = "shows", params(MountPath, Paging),
    responses((status = 200, description = "The shows, by name", body = Page<ShowInfo>))
)]
async fn list_shows(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ShowInfo>>, Problem> {
    paging.page(shows(&api, &login, mount.name()).await?, key).map(Json)
}

/// Create a show
///
/// It needs a `name` and `slots`.
#[utoipa::path(
    post, path = "/mounts/{mount}/shows", tag = "shows", params(MountPath), request_body = ShowSettings,
    responses((status = 201, description = "The show, and warnings such as overlaps", body = PutShowReply))
)]
async fn create_show(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(settings): Json<serde_json::Value>,
) -> Result<Created<PutShowReply>, Problem> {
    let request =
        PutShowRequest { mount: mount.name(), settings: durations::settings(settings)?, ..PutShowRequest::default() };
    Ok(created(api.admin.put_show(login.request(request)).await?.into_inner()))
}

/// Get a show
///
/// `name` is the show's name or id.
#[utoipa::path(
    get, path = "/mounts/{mount}/shows/{name}", tag = "shows", params(MountPath, NamePath),
    responses((status = 200, description = "The show", body = ShowInfo, headers(("ETag" = String))))
)]
async fn get_show(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
) -> Result<Tagged<ShowInfo>, Problem> {
    let (all, wanted) = (shows(&api, &login, mount.name()).await?, name.trim().to_lowercase());
    let show = all.into_iter().find(|show| show.id == wanted || lower_name(show) == wanted);
    let show = show.ok_or_else(|| Problem::not_found(format!("{} has no show {name:?}", mount.name())))?;
    Ok(tagged(ETag::of_show(show.settings.as_ref()), show))
}

/// Change a show
#[utoipa::path(
    patch, path = "/mounts/{mount}/shows/{name}", tag = "shows", params(MountPath, NamePath), request_body = ShowChange,
    responses((status = 200, description = "The show, and warnings", body = PutShowReply, headers(("ETag" = String))))
)]
async fn edit_show(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Json(ShowChange { settings, clear }): Json<ShowChange>,
) -> Result<Tagged<PutShowReply>, Problem> {
    let request = PutShowRequest { mount: mount.name(), show: name, settings: durations::settings(settings)?, clear };
    let reply = api.admin.put_show(editor.request(request)).await?.into_inner();
    Ok(tagged(ETag::of_show(reply.show.as_ref().and_then(|show| show.settings.as_ref())), reply))
}

/// Delete a show
///
/// A show cannot be deleted while another one repeats it.
#[utoipa::path(
    delete, path = "/mounts/{mount}/shows/{name}", tag = "shows", params(MountPath, NamePath, ShowDeletion),
    responses((status = 200, description = "Deleted", body = DeleteShowReply))
)]
async fn delete_show(
    State(api): State<Api>,
    editor: Editor,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Query(deletion): Query<ShowDeletion>,
) -> Result<Json<DeleteShowReply>, Problem> {
    let delete_episodes = deletion.delete_episodes.unwrap_or(false);
    let request = DeleteShowRequest { mount: mount.name(), show: name, delete_episodes };
    Ok(Json(api.admin.delete_show(editor.request(request)).await?.into_inner()))
}

/// List the broadcasts of some days
#[utoipa::path(
    get, path = "/mounts/{mount}/broadcasts", tag = "shows", params(MountPath, Days),
    responses((status = 200, description = "The broadcasts that touch these days", body = Broadcasts))
)]
async fn list_broadcasts(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(Days { from, days }): Query<Days>,
) -> Result<Json<Broadcasts>, Problem> {
    let request =
        ListBroadcastsRequest { mount: mount.name(), from: from.unwrap_or_default(), days: days.unwrap_or(0) };
    let reply = api.admin.list_broadcasts(login.request(request)).await?.into_inner();
    Ok(Json(Broadcasts { broadcasts: reply.broadcasts, timezone: reply.timezone }))
}

/// Cancel, move or restore a broadcast
#[utoipa::path(
    put, path = "/mounts/{mount}/shows/{name}/broadcasts/{date}", tag = "shows", params(MountPath, NamePath, DatePath),
    request_body = BroadcastChange,
    responses((status = 200, description = "The show, and warnings such as overlaps", body = PutShowReply))
)]
async fn change_broadcast(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Path(NamePath { name }): Path<NamePath>,
    Path(DatePath { date }): Path<DatePath>,
    Json(BroadcastChange { state, to }): Json<BroadcastChange>,
) -> Result<Json<PutShowReply>, Problem> {
    let change = match (state, to) {
        (BroadcastState::Regular, None) => Change::Restore(true),
        (BroadcastState::Cancelled, None) => Change::Cancel(true),
        (BroadcastState::Moved, to) => Change::MoveTo(to.unwrap_or_default()),
        (_, Some(_)) => return Err(Problem::invalid("only a moved broadcast has a new time; leave out \"to\"")),
    };
    let request = ChangeBroadcastRequest { mount: mount.name(), show: name, broadcast: date, change: Some(change) };
    Ok(Json(api.admin.change_broadcast(login.request(request)).await?.into_inner()))
}
