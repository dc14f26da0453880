//! Serves `/api/nowplaying` and its variants for one station.

use std::{sync::Arc, time::Duration};

use autoradio_http::SharedResponse;
use autoradio_icy::forwarded::Client;
use axum::{
    Extension,
    extract::{Path, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;

use super::{Site, base_url, error, redirect, unknown_station};

/// How long the HTTP server repeats a response without calling the handler.
const MAX_AGE: Duration = Duration::from_secs(1);

fn json(body: Bytes) -> Response {
    let headers = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "public, max-age=1")];
    (headers, Extension(SharedResponse { max_age: MAX_AGE }), body).into_response()
}

fn rendering_failed() -> Response {
    error(StatusCode::INTERNAL_SERVER_ERROR, "The response could not be rendered. This is a bug; please report it.")
}

pub(super) async fn all(State(site): State<Arc<Site>>, Extension(client): Extension<Client>) -> Response {
    let (base, shared) = (base_url(&site, &client), site.clone());
    let rendered = site.all_stations.get(move || Arc::new(shared.snapshot().all_stations())).await;
    let Some(Ok(all)) = rendered.as_deref() else { return rendering_failed() };
    json(all.bodies.get(&base).unwrap_or_else(|| {
        let body = Bytes::from(all.template.complete(&base));
        all.bodies.insert(base, body.clone());
        body
    }))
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
    match file.strip_suffix(".json") {
        Some(shortcode) => one(site, client, Path(shortcode.to_owned())).await,
        None => unknown_station(),
    }
}

/// Redirects to the current song's picture.
pub(super) async fn art(State(site): State<Arc<Site>>, Path(station): Path<String>) -> Response {
    let snapshot = site.snapshot();
    let Some(station) = snapshot.stations.get(&station) else { return unknown_station() };
    let broadcast = snapshot.broadcast(station);
    redirect(broadcast.art(broadcast.current.as_ref()).url(""))
}
