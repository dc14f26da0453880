//! Serves `/` and its static files.

use autoradio_icy::{forwarded::Client, head::RequestHead};
use axum::{
    extract::Path,
    http::{StatusCode, header},
    response::{Html, IntoResponse, Response},
};
use jiff::tz::TimeZone;

use super::{Site, base_url, site::Snapshot};
use crate::rules::{
    broadcast::name_of, color::Color, cover::Cover, directory::Directory, listen_again::ListenAgain, page::Page,
    query::Query, schedule::week::Week,
};

/// The player connects to other nodes, and covers may be on any server.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src *; media-src * blob:; \
    img-src * data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";
/// The site's name if neither `station-name` nor a single station provides one.
const DEFAULT_NAME: &str = "Radio";

pub(crate) fn front_page(site: &Site, client: &Client, head: &RequestHead) -> Response {
    let (snapshot, base, query) = (site.snapshot(), base_url(site, client), Query::of(head));
    let is_missing = query.mount.as_ref().is_some_and(|mount| snapshot.stations.with_mount(mount).is_none());
    let body = snapshot.pages.get_or_insert((base.clone(), query.clone()), || render(&snapshot, &base, &query));
    let status = if is_missing { StatusCode::NOT_FOUND } else { StatusCode::OK };
    (status, [(header::CONTENT_SECURITY_POLICY, POLICY), (header::VARY, "Accept-Language")], Html(body)).into_response()
}

fn render(snapshot: &Snapshot, base: &str, query: &Query) -> String {
    let (stations, catalog, settings) = (&snapshot.stations, &snapshot.view.catalog, &snapshot.view.settings);
    let requested = query.mount.as_ref().and_then(|mount| stations.with_mount(mount));
    let selected = requested.or_else(|| stations.main());
    let own = requested.map(|(station, _)| station).filter(|_| query.is_own_page);
    let query = &Query { is_own_page: own.is_some(), ..query.clone() };
    let listed = own.map_or(stations.all(), std::slice::from_ref);
    let only = if let [only] = listed { Some(&only.source) } else { None };
    let name = match only {
        _ if own.is_none() && !settings.station_name.is_empty() => settings.station_name.clone(),
        Some(only) => name_of(catalog, only),
        None => DEFAULT_NAME.to_owned(),
    };
    let selection = (query, selected.map(|(station, _)| station.id));
    let broadcast = selected.map(|(station, _)| snapshot.broadcast(station));
    let schedule = selected.and_then(|(station, _)| snapshot.schedule(station));
    let (source, now_ms) = (broadcast.as_ref().map(|broadcast| &broadcast.source), snapshot.now_ms);
    let words = query.language.words();
    let week = source.zip(schedule.as_deref()).map(|(source, schedule)| Week { schedule, source, now_ms, words });
    Page {
        base,
        timezone: snapshot.zone().unwrap_or(TimeZone::UTC),
        color: snapshot.color(selected.map(|(_, mount)| mount)),
        logo: Cover::logo(catalog, only),
        name,
        query,
        words,
        selected: broadcast.as_ref().zip(selected).map(|(broadcast, (_, mount))| (broadcast, broadcast.stream(mount))),
        week: week.filter(Week::has_shows),
        listen_again: source.and_then(|source| ListenAgain::of(catalog, source, query, now_ms)),
        is_missing: query.mount.is_some() && requested.is_none(),
        directory: Directory::of(catalog, listed, selection, |station| snapshot.broadcast(station)),
    }
    .render()
}

pub(super) async fn asset(Path(file): Path<String>) -> Response {
    const CSS: &str = "text/css; charset=utf-8";
    const JAVASCRIPT: &str = "text/javascript; charset=utf-8";
    let headers = |content_type: &'static str| {
        [(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "public, max-age=300")]
    };
    if let Some(color) = Color::of_style_sheet(&file) {
        return (headers(CSS), color.style_sheet()).into_response();
    }
    let (content_type, content): (&str, &'static [u8]) = match file.as_str() {
        "page.css" => (CSS, include_bytes!("../../web/page.css")),
        "page.js" => (JAVASCRIPT, include_bytes!("../../web/page.js")),
        "episodes.js" => (JAVASCRIPT, include_bytes!("../../web/episodes.js")),
        "requests.js" => (JAVASCRIPT, include_bytes!("../../web/requests.js")),
        "times.js" => (JAVASCRIPT, include_bytes!("../../web/times.js")),
        "cover.png" => ("image/png", include_bytes!("../../web/cover.png")),
        _ => return (StatusCode::NOT_FOUND, "There is no such file.\n").into_response(),
    };
    (headers(content_type), content).into_response()
}
