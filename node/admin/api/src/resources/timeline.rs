//! A mount's timeline, and its share of time on air in each month.

use autoradio_proto::admin::{
    AirTime, AuditEntry, HistoryCoverage, TimelineAlert, TimelineEntry, TimelineReply, TimelineRequest,
    history_server::History,
};
use axum::extract::State;
use futures_util::TryStreamExt;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{history::TimeRange, params::MountPath};
use crate::{
    auth::Login,
    web::{Api, Json, Path, Problem, Query, download::in_time},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(get_timeline)).routes(routes!(get_months_on_air))
}

/// A mount's timeline. Each list is in order of time.
#[derive(Serialize, ToSchema)]
struct Timeline {
    /// They have no gaps between them. An outage is whole, so it may reach up to a day beyond the time range.
    entries: Vec<TimelineEntry>,
    /// The incidents of the mount and of the whole cluster.
    alerts: Vec<TimelineAlert>,
    /// An operator gets the changes of the mount and its playlists, and a viewer gets none.
    changes: Vec<AuditEntry>,
    total: AirTime,
    coverage: HistoryCoverage,
}

/// A mount's time on air.
#[derive(Serialize, ToSchema)]
struct MonthsOnAir {
    /// Oldest first.
    months: Vec<AirTime>,
    coverage: HistoryCoverage,
}

/// Joins the parts of a result, whose size the service limits.
async fn load(api: &Api, login: &Login, request: TimelineRequest) -> Result<TimelineReply, Problem> {
    let mut replies = api.admin.timeline(login.request(request)).await?.into_inner();
    let mut all = TimelineReply::default();
    while let Some(reply) = replies.try_next().await? {
        all.entries.extend(reply.entries);
        all.alerts.extend(reply.alerts);
        all.changes.extend(reply.changes);
        all.months.extend(reply.months);
        all.total = reply.total.or(all.total);
        all.coverage = reply.coverage.or(all.coverage);
    }
    Ok(all)
}

/// Get a mount's timeline
///
/// It shows what was on air, each outage with its causes, and the alerts and changes of that time. The time range can
/// have up to 32 days. An operator may read only the timelines of their own mounts.
#[utoipa::path(
    get, path = "/mounts/{mount}/timeline", tag = "history", params(MountPath, TimeRange),
    responses((status = 200, description = "The timeline", body = Timeline))
)]
async fn get_timeline(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(range): Query<TimeRange>,
) -> Result<Json<Timeline>, Problem> {
    let (from_ms, until_ms) = range.resolve(api.now_ms());
    let request = TimelineRequest { mount: mount.name(), from_ms, until_ms, by_month: false };
    let TimelineReply { coverage, entries, alerts, changes, total, .. } = in_time(load(&api, &login, request)).await?;
    let (total, coverage) = (total.unwrap_or_default(), coverage.unwrap_or_default());
    Ok(Json(Timeline { entries, alerts, changes, total, coverage }))
}

/// Get a mount's share of time on air in each month
///
/// The result has every month of which the history has records.
#[utoipa::path(
    get, path = "/mounts/{mount}/timeline/months", tag = "history", params(MountPath),
    responses((status = 200, description = "The months", body = MonthsOnAir))
)]
async fn get_months_on_air(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
) -> Result<Json<MonthsOnAir>, Problem> {
    let request = TimelineRequest { mount: mount.name(), from_ms: 0, until_ms: 0, by_month: true };
    let TimelineReply { coverage, months, .. } = in_time(load(&api, &login, request)).await?;
    Ok(Json(MonthsOnAir { months, coverage: coverage.unwrap_or_default() }))
}
