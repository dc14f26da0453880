//! Serves the schedule: as a page for frames, as iCalendar, for the player, and in AzuraCast's format.

use std::sync::Arc;

use autoradio_icy::{forwarded::Client, head::RequestHead};
use axum::{
    Extension, Json,
    extract::{Path, State},
    http::{StatusCode, header},
    response::{Html, IntoResponse, Response},
};

use super::{Site, base_url, error, unknown_mount, unknown_station};
use crate::rules::{
    broadcast::name_of,
    embed,
    language::Language,
    schedule::{
        calendar,
        json::{PlayerShows, Selection, rows},
        week::Week,
    },
};

/// Any site may frame the page. Covers may be on any server.
const FRAME_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
    img-src * data:; base-uri 'none'; form-action 'none'; frame-ancestors *";

fn unknown_time_zone() -> Response {
    let message = "This node does not know the station's time zone. Its operator must install the package tzdata.";
    error(StatusCode::SERVICE_UNAVAILABLE, message)
}

pub(super) async fn frame(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    let (snapshot, base, language) = (site.snapshot(), base_url(&site, &client), Language::of(&head));
    let station = snapshot.stations.requested(&head).map(|(station, _)| station);
    let schedule = station.and_then(|station| snapshot.schedule(station));
    if station.is_some() && schedule.is_none() {
        return unknown_time_zone();
    }
    let key = (base.clone(), station.map(|station| station.id), language);
    let body = snapshot.schedule_pages.get_or_insert(key, || {
        let broadcast = station.map(|station| snapshot.broadcast(station));
        let week = broadcast.as_ref().zip(schedule.as_deref()).map(|(broadcast, schedule)| Week {
            schedule,
            source: &broadcast.source,
            now_ms: snapshot.now_ms,
            words: language.words(),
        });
        embed::schedule_page(week.as_ref(), &base, language, snapshot.color(station.map(|station| &station.source)))
    });
    let status = if station.is_some() { StatusCode::OK } else { StatusCode::NOT_FOUND };
    let headers = [(header::CONTENT_SECURITY_POLICY, FRAME_POLICY), (header::VARY, "Accept-Language")];
    (status, headers, Html(body)).into_response()
}

pub(super) async fn icalendar(State(site): State<Arc<Site>>, Extension(head): Extension<RequestHead>) -> Response {
    let snapshot = site.snapshot();
    let Some((station, _)) = snapshot.stations.requested(&head) else { return unknown_mount() };
    let Some(schedule) = snapshot.schedule(station) else { return unknown_time_zone() };
    let name = name_of(&snapshot.view.catalog, &station.source);
    let body =
        snapshot.schedules.calendars.get_or_insert((station.id, name.clone()), || calendar::render(&schedule, &name));
    let headers =
        [(header::CONTENT_TYPE, "text/calendar; charset=utf-8"), (header::CACHE_CONTROL, "public, max-age=60")];
    (headers, body).into_response()
}

/// A mount that is not listed has no shows. It gets no error, because its player still needs the colour.
pub(super) async fn for_player(State(site): State<Arc<Site>>, Extension(head): Extension<RequestHead>) -> Response {
    let snapshot = site.snapshot();
    let requested = snapshot.stations.requested(&head);
    let schedule = requested.and_then(|(station, _)| snapshot.schedule(station));
    let name = requested.map(|(_, mount)| name_of(&snapshot.view.catalog, mount));
    let color = snapshot.color(requested.map(|(_, mount)| mount));
    Json(PlayerShows::of(name, schedule.as_deref(), color, site.context.now_ms())).into_response()
}

pub(super) async fn azuracast(
    State(site): State<Arc<Site>>,
    Extension(head): Extension<RequestHead>,
    Path(station): Path<String>,
) -> Response {
    let snapshot = site.snapshot();
    let Some(station) = snapshot.stations.get(&station) else { return unknown_station() };
    let Some(schedule) = snapshot.schedule(station) else { return unknown_time_zone() };
    match Selection::of(&head, &schedule, snapshot.now_ms) {
        Ok(selection) => Json(rows(&schedule, &selection)).into_response(),
        Err(invalid) => error(StatusCode::BAD_REQUEST, &invalid.to_string()),
    }
}
