//! Alerts.

use autoradio_proto::admin::{
    AddAlertRequest, AlertInfo, AlertRequest, EditAlertRequest, ListAlertsRequest, alerts_server::Alerts,
};
use axum::{extract::State, http::StatusCode};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Editor, Tagged, Writer, created, tagged},
    params::IdPath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_alerts, create_alert))
        .routes(routes!(get_alert, edit_alert, delete_alert))
        .routes(routes!(test_alert))
}

/// Absent settings and empty lists keep their values.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct AlertChange {
    /// A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<AddAlertRequest>)]
    settings: serde_json::Value,
    /// The settings to reset, by their `name` or `field` in `/resources/alert/settings`.
    #[serde(default)]
    clear: Vec<String>,
}

async fn all(api: &Api, login: &Login) -> Result<Vec<AlertInfo>, Problem> {
    Ok(api.admin.list_alerts(login.request(ListAlertsRequest {})).await?.into_inner().alerts)
}

/// List the alerts
#[utoipa::path(get, path = "/alerts", tag = "events", params(Paging), responses((status = 200, description = "The alerts", body = Page<AlertInfo>)))]
async fn list_alerts(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<AlertInfo>>, Problem> {
    paging.page(all(&api, &login).await?, |alert| alert.id.to_string()).map(Json)
}

/// Add an alert
#[utoipa::path(post, path = "/alerts", tag = "events", request_body = AddAlertRequest, responses((status = 201, description = "The alert", body = AlertInfo)))]
async fn create_alert(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<serde_json::Value>,
) -> Result<Created<AlertInfo>, Problem> {
    let request = durations::settings(new)?.unwrap_or_default();
    Ok(created(api.admin.add_alert(login.request(request)).await?.into_inner()))
}

/// Get an alert
#[utoipa::path(
    get, path = "/alerts/{id}", tag = "events", params(IdPath),
    responses((status = 200, description = "The alert", body = AlertInfo, headers(("ETag" = String))))
)]
async fn get_alert(
    State(api): State<Api>,
    login: Login,
    Path(IdPath { id }): Path<IdPath>,
) -> Result<Tagged<AlertInfo>, Problem> {
    let found = all(&api, &login).await?.into_iter().find(|alert| alert.id == id);
    let alert = found.ok_or_else(|| Problem::not_found(format!("no alert {id}")))?;
    Ok(tagged(alert.etag.clone(), alert))
}

/// Change an alert
#[utoipa::path(
    patch, path = "/alerts/{id}", tag = "events", params(IdPath), request_body = AlertChange,
    responses((status = 200, description = "The alert", body = AlertInfo, headers(("ETag" = String))))
)]
async fn edit_alert(
    State(api): State<Api>,
    editor: Editor,
    Path(IdPath { id }): Path<IdPath>,
    Json(AlertChange { settings, clear }): Json<AlertChange>,
) -> Result<Tagged<AlertInfo>, Problem> {
    let request = EditAlertRequest { id, settings: durations::settings(settings)?, clear };
    let alert = api.admin.edit_alert(editor.request(request)).await?.into_inner();
    Ok(tagged(alert.etag.clone(), alert))
}

/// Send a test message
#[utoipa::path(post, path = "/alerts/{id}/test", tag = "events", params(IdPath), responses((status = 200, description = "The alert; `last_delivery` has the outcome", body = AlertInfo)))]
async fn test_alert(
    State(api): State<Api>,
    login: Login,
    Path(alert): Path<IdPath>,
) -> Result<Json<AlertInfo>, Problem> {
    Ok(Json(api.admin.test_alert(login.request(AlertRequest { id: alert.id })).await?.into_inner()))
}

/// Delete an alert
#[utoipa::path(delete, path = "/alerts/{id}", tag = "events", params(IdPath), responses((status = 204, description = "Deleted")))]
async fn delete_alert(
    State(api): State<Api>,
    editor: Editor,
    Path(alert): Path<IdPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_alert(editor.request(AlertRequest { id: alert.id })).await?;
    Ok(StatusCode::NO_CONTENT)
}
