//! Backups to the place that the cluster setting `backup` names.

use axum::{extract::State, http::StatusCode};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, servers::OperationState};
use crate::{
    auth::Login,
    web::{Api, Json, Problem},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(get_backup, start_backup))
}

#[derive(Serialize, ToSchema)]
struct RequestedBackup {
    /// The last backup that was requested here. `GET /status` has the last complete backup of any kind.
    run: Option<OperationState>,
}

async fn requested(api: &Api, login: &Login) -> Result<Json<RequestedBackup>, Problem> {
    Ok(Json(RequestedBackup { run: api.admin.requested_backup(&login.requester()).await?.map(Into::into) }))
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
