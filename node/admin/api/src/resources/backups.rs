//! Backups to the place that the cluster setting `backup` names.

use autoradio_proto::admin::{ItemInfo, ItemsReply};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    bin::{self, ItemChoice},
    change::Writer,
    params::Search,
    servers::OperationState,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(get_backup, start_backup))
        .routes(routes!(reset_backup))
        .routes(routes!(list_backup_runs))
        .routes(routes!(list_backup_items))
        .routes(routes!(restore_backup_items))
}

#[derive(Serialize, ToSchema)]
struct RequestedBackup {
    /// The last backup that was requested here. `GET /status` has the last complete backup of any kind.
    run: Option<OperationState>,
    /// The last copy of the audio of restored items.
    restore: Option<OperationState>,
}

async fn requested(api: &Api, login: &Login) -> Result<Json<RequestedBackup>, Problem> {
    let run = api.admin.requested_backup(&login.requester()).await?.map(Into::into);
    Ok(Json(RequestedBackup { run, restore: api.admin.requested_restore(&login.requester()).await?.map(Into::into) }))
}

/// Get the progress or the result of the last requested backup
#[utoipa::path(get, path = "/backup", tag = "cluster", responses((status = 200, description = "The backup", body = RequestedBackup)))]
async fn get_backup(State(api): State<Api>, login: Login) -> Result<Json<RequestedBackup>, Problem> {
    requested(&api, &login).await
}

/// Start a backup
///
/// It goes to the place of the nightly backup. If a requested backup is still running, no second one starts.
#[utoipa::path(post, path = "/backup", tag = "cluster", responses((status = 202, description = "The backup", body = RequestedBackup)))]
async fn start_backup(
    State(api): State<Api>,
    Writer(login): Writer,
) -> Result<(StatusCode, Json<RequestedBackup>), Problem> {
    api.admin.request_backup(&login.requester()).await?;
    Ok((StatusCode::ACCEPTED, requested(&api, &login).await?))
}

/// Accept that the place has lost its backup
///
/// A place that had a backup and is now empty is an error. After this request, the next run starts a new backup there.
#[utoipa::path(post, path = "/backup/reset", tag = "cluster", responses((status = 204, description = "Accepted")))]
async fn reset_backup(State(api): State<Api>, Writer(login): Writer) -> Result<StatusCode, Problem> {
    api.admin.reset_nightly_backup(&login.requester()).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Serialize, ToSchema)]
struct BackupRun {
    number: u64,
    /// When it began; 0 if that cannot be read.
    time_ms: u64,
    /// `complete`, `incomplete`, `interrupted` or `damaged`.
    state: String,
    /// The number of tracks in its library. Null if it is not known.
    #[schema(required)]
    tracks: Option<u64>,
    /// The rules that keep it: `last`, `daily`, `weekly`, `monthly` or `oldest`.
    kept_as: Vec<String>,
}

/// List the runs of the nightly backup
#[utoipa::path(
    get, path = "/backup/runs", tag = "cluster", params(Paging),
    responses((status = 200, description = "The runs, newest first", body = Page<BackupRun>))
)]
async fn list_backup_runs(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<BackupRun>>, Problem> {
    let runs = api.admin.backup_runs(&login.requester()).await?.into_iter().rev();
    let runs = runs.map(|it| BackupRun {
        number: it.number,
        time_ms: it.time_ms,
        state: it.state,
        tracks: it.tracks,
        kept_as: it.kept_as,
    });
    paging.page(runs.collect(), |run| run.number.to_string()).map(Json)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct RunPath {
    /// The run's number.
    run: u64,
}

/// List the items of a run
///
/// Each item's `state` is the result that restoring the whole run would have. The items that the cluster lacks come first.
#[utoipa::path(
    get, path = "/backup/runs/{run}/items", tag = "cluster", params(RunPath, Paging, Search),
    responses((status = 200, description = "The items", body = Page<ItemInfo>))
)]
async fn list_backup_items(
    State(api): State<Api>,
    login: Login,
    Path(RunPath { run }): Path<RunPath>,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
) -> Result<Json<Page<ItemInfo>>, Problem> {
    let mut items = api.admin.restore_items(&login.requester(), run, Vec::new(), true).await?;
    items.sort_by_key(|item| (item.state == "present", item.state != "restored"));
    bin::search(items, &paging, &search)
}

/// Restore items of a run
///
/// A mount includes its DJs, shows and own music, and a show includes its episodes. Nothing that the cluster has is
/// changed. The audio is copied afterwards; `GET /backup` shows the progress.
#[utoipa::path(
    post, path = "/backup/runs/{run}/restore", tag = "cluster", params(RunPath), request_body = ItemChoice,
    responses((status = 200, description = "The result for each item", body = ItemsReply))
)]
async fn restore_backup_items(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(RunPath { run }): Path<RunPath>,
    Json(choice): Json<ItemChoice>,
) -> Result<Json<ItemsReply>, Problem> {
    let (items, is_dry_run) = choice.check()?;
    Ok(Json(ItemsReply { items: api.admin.restore_items(&login.requester(), run, items, is_dry_run).await? }))
}
