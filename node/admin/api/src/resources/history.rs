//! Listener statistics and the play log.

use autoradio_proto::admin::{
    EraseSessionsReply, EraseSessionsRequest, HistoryCoverage, PlayInfo, PlaysRequest, StatsReply, StatsRequest,
    history_server::History, stats_request::Grouping,
};
use axum::extract::State;
use futures_util::TryStreamExt;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::MountPath};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

const DEFAULT_RANGE_MS: u64 = 24 * 3_600_000;
/// Maximum number of plays in a time range, all of which are held in memory: eight months of three-minute songs.
const PLAYS_MAX: usize = 120_000;

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(get_stats)).routes(routes!(list_plays)).routes(routes!(erase_sessions))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct TimeRange {
    /// The default is 24 hours before the end.
    from_ms: Option<u64>,
    /// The end, which the range excludes. The default is now.
    until_ms: Option<u64>,
}

impl TimeRange {
    /// The start and the end, as the History service takes them: an end of 0 means now.
    pub(super) fn resolve(&self, now_ms: u64) -> (u64, u64) {
        let until_ms = self.until_ms.unwrap_or(0);
        let end_ms = if until_ms == 0 { now_ms } else { until_ms.min(now_ms) };
        (self.from_ms.unwrap_or(end_ms.saturating_sub(DEFAULT_RANGE_MS)), until_ms)
    }
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum StatsGrouping {
    Minute,
    Hour,
    Day,
    Month,
    Mount,
    Country,
    Player,
    Episode,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct StatsQuery {
    /// A mount such as `/live.mp3`. The default is all mounts.
    mount: Option<String>,
    /// The default is by hour.
    #[param(inline)]
    by: Option<StatsGrouping>,
}

/// Get listener statistics
#[utoipa::path(
    get, path = "/stats", tag = "history", params(TimeRange, StatsQuery),
    responses((status = 200, description = "One row for each group, and the total", body = StatsReply))
)]
async fn get_stats(
    State(api): State<Api>,
    login: Login,
    Query(range): Query<TimeRange>,
    Query(query): Query<StatsQuery>,
) -> Result<Json<StatsReply>, Problem> {
    let by = match query.by.unwrap_or(StatsGrouping::Hour) {
        StatsGrouping::Minute => Grouping::Minute,
        StatsGrouping::Hour => Grouping::Hour,
        StatsGrouping::Day => Grouping::Day,
        StatsGrouping::Month => Grouping::Month,
        StatsGrouping::Mount => Grouping::Mount,
        StatsGrouping::Country => Grouping::Country,
        StatsGrouping::Player => Grouping::Player,
        StatsGrouping::Episode => Grouping::Episode,
    };
    let (from_ms, until_ms) = range.resolve(api.now_ms());
    let request = StatsRequest { mount: query.mount.unwrap_or_default(), from_ms, until_ms, by: by.into() };
    let mut replies = api.admin.stats(login.request(request)).await?.into_inner();
    let mut all = StatsReply::default();
    while let Some(reply) = replies.try_next().await? {
        all.rows.extend(reply.rows);
        all.coverage = reply.coverage.or(all.coverage);
        all.total = reply.total.or(all.total);
    }
    Ok(Json(all))
}

/// Erase all listener sessions
///
/// Earlier days keep their totals. Today's figures so far, the figures by hour and the audiences of plays are lost.
#[utoipa::path(
    delete, path = "/listener-sessions", tag = "history",
    responses((status = 200, description = "The nodes that have not finished yet", body = EraseSessionsReply))
)]
async fn erase_sessions(State(api): State<Api>, Writer(login): Writer) -> Result<Json<EraseSessionsReply>, Problem> {
    Ok(Json(api.admin.erase_sessions(login.request(EraseSessionsRequest {})).await?.into_inner()))
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum PlayOrder {
    Newest,
    Oldest,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PlaysQuery {
    /// The default is newest first.
    #[param(inline)]
    order: Option<PlayOrder>,
    /// Also lists inserts, untitled audio, silence and the time off air.
    all: Option<bool>,
}

/// A page of plays.
#[derive(Serialize, ToSchema)]
struct Plays {
    items: Vec<PlayInfo>,
    next_cursor: Option<String>,
    total: usize,
    coverage: HistoryCoverage,
}

/// List the songs that a mount played
#[utoipa::path(
    get, path = "/mounts/{mount}/plays", tag = "history", params(MountPath, TimeRange, PlaysQuery, Paging),
    responses((status = 200, description = "The plays", body = Plays))
)]
async fn list_plays(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(range): Query<TimeRange>,
    Query(query): Query<PlaysQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<Plays>, Problem> {
    let (from_ms, until_ms) = range.resolve(api.now_ms());
    let request = PlaysRequest { mount: mount.name(), from_ms, until_ms, all: query.all.unwrap_or_default() };
    let mut replies = api.admin.plays(login.request(request)).await?.into_inner();
    let (mut plays, mut coverage) = (Vec::new(), HistoryCoverage::default());
    while let Some(reply) = replies.try_next().await? {
        plays.extend(reply.plays);
        coverage = reply.coverage.unwrap_or(coverage);
        if plays.len() > PLAYS_MAX {
            return Err(Problem::invalid(format!("the time range has more than {PLAYS_MAX} plays; shorten it")));
        }
    }
    if query.order != Some(PlayOrder::Oldest) {
        plays.reverse();
    }
    let Page { items, next_cursor, total } = paging.page(plays, |play| play.start_ms.to_string())?;
    Ok(Json(Plays { items, next_cursor, total, coverage }))
}
