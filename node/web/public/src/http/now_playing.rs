//! Serves the routes that AzuraCast's clients poll: the songs, the stations and the time.

use std::{sync::Arc, time::Duration};

use autoradio_http::{SharedResponse, pages::PageCache};
use autoradio_icy::forwarded::Client;
use axum::{
    Extension, Json,
    extract::{Path, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use serde::Deserialize;

use super::{
    Site, base_url, error, redirect,
    site::{AllStations, Snapshot},
    unknown_station,
};
use crate::rules::azuracast::{self, Rendering};

/// How long the HTTP server repeats a response without calling the handler.
const MAX_AGE: Duration = Duration::from_secs(1);

fn shared(content_type: &'static str, body: Bytes) -> Response {
    let headers = [(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "public, max-age=1")];
    (headers, Extension(SharedResponse { max_age: MAX_AGE }), body).into_response()
}

fn json(body: Bytes) -> Response {
    shared("application/json", body)
}

fn rendering_failed() -> Response {
    error(StatusCode::INTERNAL_SERVER_ERROR, "The response could not be rendered. This is a bug; please report it.")
}

async fn list(
    site: &Arc<Site>,
    client: &Client,
    cache: &PageCache<Arc<serde_json::Result<AllStations>>>,
    render: fn(&Snapshot) -> serde_json::Result<AllStations>,
) -> Response {
    let (base, shared) = (base_url(site, client), site.clone());
    let rendered = cache.get(move || Arc::new(render(&shared.snapshot()))).await;
    let Some(Ok(all)) = rendered.as_deref() else { return rendering_failed() };
    json(all.bodies.get_or_insert(base.clone(), || all.template.complete(&base)))
}

pub(super) async fn all(State(site): State<Arc<Site>>, Extension(client): Extension<Client>) -> Response {
    list(&site, &client, &site.all_now_playing, Snapshot::all_now_playing).await
}

pub(super) async fn stations(State(site): State<Arc<Site>>, Extension(client): Extension<Client>) -> Response {
    list(&site, &client, &site.all_stations, Snapshot::all_stations).await
}

pub(super) async fn station(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Path(station): Path<String>,
) -> Response {
    let (snapshot, base) = (site.snapshot(), base_url(&site, &client));
    let Some(station) = snapshot.stations.get(&station) else { return unknown_station() };
    let (broadcast, rendering) = (snapshot.broadcast(station), Rendering { base: &base, ..snapshot.rendering() });
    serde_json::to_vec(&azuracast::Station::of(&broadcast, rendering))
        .map_or_else(|_| rendering_failed(), |body| json(body.into()))
}

pub(super) async fn one(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Path(station): Path<String>,
) -> Response {
    let snapshot = site.snapshot();
    match snapshot.stations.get(&station).map(|station| snapshot.station_json(station)) {
        Some(Ok(station)) => json(station.template.complete(&base_url(&site, &client)).into()),
        Some(Err(_)) => rendering_failed(),
        None => unknown_station(),
    }
}

pub(super) async fn static_file(
    site: State<Arc<Site>>,
    client: Extension<Client>,
    Path(file): Path<String>,
) -> Response {
    match file.rsplit_once('.') {
        Some((shortcode, "json")) => one(site, client, Path(shortcode.to_owned())).await,
        Some((shortcode, "txt")) => {
            let snapshot = site.snapshot();
            let Some(station) = snapshot.stations.get(shortcode) else { return unknown_station() };
            shared("text/plain; charset=utf-8", azuracast::song_text(&snapshot.broadcast(station)).into())
        }
        _ => unknown_station(),
    }
}

/// The path may go on with a file name, which only defeats caches.
#[derive(Deserialize)]
pub(super) struct ArtPath {
    station: String,
}

/// Redirects to the current song's picture.
pub(super) async fn art(State(site): State<Arc<Site>>, Path(ArtPath { station }): Path<ArtPath>) -> Response {
    let snapshot = site.snapshot();
    let Some(station) = snapshot.stations.get(&station) else { return unknown_station() };
    let broadcast = snapshot.broadcast(station);
    redirect(broadcast.art(broadcast.current.as_ref()).url(""))
}

/// Redirects to the picture for songs without one, which programme guides use as the station's icon.
pub(super) async fn station_art(State(site): State<Arc<Site>>, Path(ArtPath { station }): Path<ArtPath>) -> Response {
    let snapshot = site.snapshot();
    let Some(station) = snapshot.stations.get(&station) else { return unknown_station() };
    redirect(snapshot.broadcast(station).art(None).url(""))
}

pub(super) async fn time(State(site): State<Arc<Site>>) -> Response {
    Json(azuracast::time(site.context.now_ms())).into_response()
}

pub(super) async fn status(State(site): State<Arc<Site>>) -> Response {
    Json(serde_json::json!({ "online": true, "timestamp": site.context.now_ms() / 1_000 })).into_response()
}
