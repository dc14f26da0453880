//! Alerts.

use autoradio_proto::admin::{AddAlertRequest, AlertInfo, AlertRequest, ListAlertsRequest, alerts_server::Alerts};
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
        .routes(routes!(list_alerts, create_alert))
        .routes(routes!(delete_alert))
        .routes(routes!(test_alert))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewAlert {
    /// `mail`, `ntfy`, `slack`, `mattermost`, `discord`, `telegram`, `json` or `heartbeat`.
    #[schema(example = "json")]
    channel: String,
    /// The receiver's URL. For mail, the server, as in `smtp://USER:PASSWORD@HOST:587`. For Telegram, the bot's token is
    /// enough.
    #[schema(example = "https://example.org/alert")]
    url: String,
    /// The mail's recipients, or Telegram's chat id.
    #[serde(default)]
    to: Vec<String>,
    /// The mail's sender. Default: the server's user name if that is an address, or else the first recipient.
    from: Option<String>,
    /// `dead-air`, `late-music`, `fallback`, `missed-show`, `node-down`, `no-majority`, `one-copy`,
    /// `missing-audio`, `disk`, `backup`,
    /// `archive` or `certificate`. Default: all.
    #[serde(default)]
    conditions: Vec<String>,
    /// Limits the conditions of mounts to these mounts. Default: all mounts.
    #[serde(default)]
    mounts: Vec<String>,
    /// How long a condition must last before it is reported. By default, each condition has its own delay.
    delay_s: Option<u32>,
    /// The interval of a heartbeat. Default: 60.
    every_s: Option<u32>,
}

/// List the alerts
#[utoipa::path(get, path = "/alerts", tag = "events", params(Paging), responses((status = 200, description = "The alerts", body = Page<AlertInfo>)))]
async fn list_alerts(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<AlertInfo>>, Problem> {
    let alerts = api.admin.list_alerts(login.request(ListAlertsRequest {})).await?.into_inner().alerts;
    paging.page(alerts, |alert| alert.id.to_string()).map(Json)
}

/// Add an alert
#[utoipa::path(post, path = "/alerts", tag = "events", request_body = NewAlert, responses((status = 201, description = "The alert", body = AlertInfo)))]
async fn create_alert(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewAlert>,
) -> Result<Created<AlertInfo>, Problem> {
    let NewAlert { channel, url, to, from, conditions, mounts, delay_s, every_s } = new;
    let request = AddAlertRequest { channel, url, to, from, conditions, mounts, delay_s, every_s };
    Ok(created(api.admin.add_alert(login.request(request)).await?.into_inner()))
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
    Writer(login): Writer,
    Path(alert): Path<IdPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_alert(login.request(AlertRequest { id: alert.id })).await?;
    Ok(StatusCode::NO_CONTENT)
}
