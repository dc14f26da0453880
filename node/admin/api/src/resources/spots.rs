//! The report of a mount's inserts: when each one aired, who heard it, and which airings were missed.

use std::error::Error;

use autoradio_proto::admin::{
    HistoryCoverage, SpotAiring, SpotInfo, SpotsReply, SpotsRequest, history_server::History,
};
use autoradio_text::sanitize::spreadsheet_cell;
use axum::{body::Body, extract::State, response::Response};
use futures_util::TryStreamExt;
use jiff::{Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{history::TimeRange, params::MountPath};
use crate::{
    auth::Login,
    web::{
        Api, Json, Page, Paging, Path, Problem, Query,
        download::{Binary, FileHead, blocking, in_time},
    },
};

/// Maximum number of airings in a report, all of which are held in memory: a year of one insert every five minutes.
const AIRINGS_MAX: usize = 120_000;
const CSV_HEADER: [&str; 11] =
    ["time", "due", "state", "reason", "playlist", "clock", "track", "title", "length_s", "listeners", "recording"];

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_spots)).routes(routes!(download_spots))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct SpotsQuery {
    /// Only this playlist or break.
    playlist: Option<String>,
    /// Only this track: its id, its path or its title.
    track: Option<String>,
    /// Leaves out the airings that played to their end. The totals still count them.
    #[serde(default)]
    only_problems: bool,
}

/// A page of airings.
#[derive(Serialize, ToSchema)]
struct Spots {
    items: Vec<SpotAiring>,
    next_cursor: Option<String>,
    total: usize,
    /// The totals of each spot in the whole time range.
    spots: Vec<SpotInfo>,
    coverage: HistoryCoverage,
}

/// Joins the parts of a report.
async fn load(
    api: &Api,
    login: &Login,
    mount: &MountPath,
    range: &TimeRange,
    query: SpotsQuery,
) -> Result<SpotsReply, Problem> {
    let (from_ms, until_ms) = range.resolve(api.now_ms());
    let [playlist, track] = [query.playlist, query.track].map(Option::unwrap_or_default);
    let request = SpotsRequest { mount: mount.name(), from_ms, until_ms, playlist, track };
    let mut replies = api.admin.spots(login.request(request)).await?.into_inner();
    let mut all = SpotsReply::default();
    while let Some(reply) = replies.try_next().await? {
        all.airings.extend(reply.airings.into_iter().filter(|it| !query.only_problems || it.state != "aired"));
        all.spots.extend(reply.spots);
        all.coverage = reply.coverage.or(all.coverage);
        if all.airings.len() > AIRINGS_MAX {
            let detail = format!("the time range has more than {AIRINGS_MAX} airings; shorten it, or give a playlist");
            return Err(Problem::invalid(detail));
        }
    }
    Ok(all)
}

/// List the airings of a mount's inserts
///
/// The list includes the airings that were missed, each with its reason.
#[utoipa::path(
    get, path = "/mounts/{mount}/spots", tag = "history", params(MountPath, TimeRange, SpotsQuery, Paging),
    responses((status = 200, description = "The airings, oldest first, and the totals", body = Spots))
)]
async fn list_spots(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(range): Query<TimeRange>,
    Query(query): Query<SpotsQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<Spots>, Problem> {
    let SpotsReply { coverage, airings, spots } = in_time(load(&api, &login, &mount, &range, query)).await?;
    let Page { items, next_cursor, total } = paging.page(airings, |it| format!("{} {}", it.time_ms, it.playlist))?;
    Ok(Json(Spots { items, next_cursor, total, spots, coverage: coverage.unwrap_or_default() }))
}

/// One row for each airing. Times are in RFC 3339, with the zone's offset.
fn to_csv(airings: &[SpotAiring], zone: &TimeZone) -> Result<Vec<u8>, Box<dyn Error + Send + Sync>> {
    let time = |time_ms: u64| {
        let time = Timestamp::from_millisecond(time_ms.cast_signed())?.to_zoned_datetime(zone.clone());
        Ok::<_, jiff::Error>(time.strftime("%Y-%m-%dT%H:%M:%S%:z").to_string())
    };
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(CSV_HEADER)?;
    for airing in airings {
        let texts = [&airing.state, &airing.reason, &airing.playlist, &airing.clock, &airing.track, &airing.title];
        let mut cells = vec![time(airing.time_ms)?, airing.due_ms.map(time).transpose()?.unwrap_or_default()];
        cells.extend(texts.map(|text| spreadsheet_cell(text)));
        cells.push((airing.length_ms as f64 / 1_000.0).to_string());
        cells.push(airing.listeners.map(|listeners| listeners.to_string()).unwrap_or_default());
        cells.push(spreadsheet_cell(&airing.recording));
        writer.write_record(cells)?;
    }
    Ok(writer.into_inner().map_err(csv::IntoInnerError::into_error)?)
}

/// Download the airings of a mount's inserts as CSV
#[utoipa::path(
    get, path = "/mounts/{mount}/spots/csv", tag = "history", params(MountPath, TimeRange, SpotsQuery),
    responses((status = 200, description = "One row for each airing, oldest first", body = Binary, content_type = "text/csv"))
)]
async fn download_spots(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(range): Query<TimeRange>,
    Query(query): Query<SpotsQuery>,
) -> Result<Response, Problem> {
    let airings = in_time(load(&api, &login, &mount, &range, query)).await?.airings;
    let zone = autoradio_timetable::time_zone(&api.context.raft.settings().zone()).await;
    let zone = zone.map_err(|error| Problem::internal(error.to_string()))?;
    let first_date = autoradio_timetable::local_time(&zone, range.resolve(api.now_ms()).0).date();
    let name = format!("spots_{}_{first_date}.csv", mount.name().trim_start_matches('/'));
    let file = blocking(move || to_csv(&airings, &zone)).await?;
    let file = file.map_err(|error| Problem::internal(format!("cannot write the report: {error}")))?;
    let content_type = "text/csv; charset=utf-8";
    let head = FileHead { bytes: file.len() as u64, version: "", name: &name, content_type, is_attachment: true };
    Ok(head.respond(None, |_| Body::from(file)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_has_local_times_and_keeps_titles_as_text() {
        let (title, state) = ("=1+1, \"x\"".into(), "aired".into());
        let aired =
            SpotAiring { time_ms: 1_000, title, state, length_ms: 1_500, listeners: Some(3), ..SpotAiring::default() };
        let (state, reason) = ("missed".into(), "a DJ was on air".into());
        let missed = SpotAiring { due_ms: Some(0), state, reason, playlist: "ads".into(), ..SpotAiring::default() };
        let file = to_csv(&[aired, missed], &TimeZone::fixed(jiff::tz::offset(1))).unwrap();
        let rows = [
            "1970-01-01T01:00:01+01:00,,aired,,,,,\"'=1+1, \"\"x\"\"\",1.5,3,",
            "1970-01-01T01:00:00+01:00,1970-01-01T01:00:00+01:00,missed,a DJ was on air,ads,,,,0,,",
        ];
        assert_eq!(String::from_utf8(file).unwrap().lines().skip(1).collect::<Vec<_>>(), rows);
    }
}
