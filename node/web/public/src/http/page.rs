//! Serves `/` and its static files.

use autoradio_icy::{forwarded::Client, head::RequestHead};
use axum::{
    extract::Path,
    http::{StatusCode, header},
    response::{Html, IntoResponse, Response},
};
use bytes::Bytes;
use jiff::tz::TimeZone;

use super::{Site, base_url, site::Snapshot};
use crate::rules::{
    broadcast::name_of,
    directory::{Directory, Query},
    page::Page,
};

/// The player connects to other nodes, and covers may be on any server.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src *; media-src * blob:; \
    img-src * data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";
/// The site's name if neither `station-name` nor a single station provides one.
const DEFAULT_NAME: &str = "Radio";

pub(crate) fn front_page(site: &Site, client: &Client, head: &RequestHead) -> Response {
    let (snapshot, key) = (site.snapshot(), (base_url(site, client), Query::of(head)));
    let is_missing = key.1.mount.as_ref().is_some_and(|mount| snapshot.stations.with_mount(mount).is_none());
    let body = snapshot.pages.get(&key).unwrap_or_else(|| {
        let body = Bytes::from(render(&snapshot, &key.0, &key.1));
        snapshot.pages.insert(key, body.clone());
        body
    });
    let status = if is_missing { StatusCode::NOT_FOUND } else { StatusCode::OK };
    (status, [(header::CONTENT_SECURITY_POLICY, POLICY)], Html(body)).into_response()
}

fn render(snapshot: &Snapshot, base: &str, query: &Query) -> String {
    let (stations, catalog, settings) = (&snapshot.stations, &snapshot.view.catalog, &snapshot.view.settings);
    let requested = query.mount.as_ref().and_then(|mount| stations.with_mount(mount));
    let selected = requested.or_else(|| stations.main());
    let name = match stations.all() {
        _ if !settings.station_name.is_empty() => settings.station_name.clone(),
        [only] => name_of(catalog, &only.source),
        _ => DEFAULT_NAME.to_owned(),
    };
    let selection = (query, selected.map(|(station, _)| station.id));
    Page {
        base,
        timezone: TimeZone::get(&settings.timezone).unwrap_or(TimeZone::UTC),
        name,
        query,
        selected: selected.map(|(station, mount)| (snapshot.broadcast(station), mount)),
        is_missing: query.mount.is_some() && requested.is_none(),
        directory: Directory::of(catalog, stations.all(), selection, |station| snapshot.broadcast(station)),
    }
    .render()
}

pub(super) async fn asset(Path(file): Path<String>) -> Response {
    let (content_type, content): (&str, &'static [u8]) = match file.as_str() {
        "page.css" => ("text/css; charset=utf-8", include_bytes!("../../web/page.css")),
        "page.js" => ("text/javascript; charset=utf-8", include_bytes!("../../web/page.js")),
        "cover.png" => ("image/png", include_bytes!("../../web/cover.png")),
        _ => return (StatusCode::NOT_FOUND, "There is no such file.\n").into_response(),
    };
    ([(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "public, max-age=300")], content).into_response()
}
