//! The HTTP handlers of the public page, the web player and the now-playing API.

mod covers;
mod events;
mod now_playing;
mod page;
mod player;
mod requests;
mod schedule;
mod site;
mod subscription;
mod websocket;

use std::sync::Arc;

use autoradio_icy::forwarded::Client;
use axum::{
    Json, Router,
    http::{HeaderValue, StatusCode, header},
    middleware::map_response,
    response::{IntoResponse, Response},
    routing::get,
};
pub(crate) use page::front_page;
pub(crate) use player::player_frame;
pub use player::player_script;
use serde_json::json;
pub(crate) use site::Site;

const UNKNOWN_STATION: &str = "There is no such public station. /api/nowplaying lists all ids and shortcodes.";

pub(crate) fn router(site: Arc<Site>) -> Router {
    Router::new()
        .route("/api/nowplaying", get(now_playing::all))
        .route("/api/nowplaying/", get(now_playing::all))
        .route("/api/nowplaying/{station}", get(now_playing::one))
        .route("/api/nowplaying/{station}/art", get(now_playing::art))
        .route("/api/nowplaying/{station}/art/{file}", get(now_playing::art))
        .route("/api/nowplaying_static/{file}", get(now_playing::static_file))
        .route("/api/live/nowplaying/sse", get(events::subscribe))
        .route("/api/live/nowplaying/websocket", get(websocket::connect))
        .route("/api/stations", get(now_playing::stations))
        .route("/api/station/{station}", get(now_playing::station))
        .route("/api/station/{station}/nowplaying", get(now_playing::one))
        .route("/api/station/{station}/art/0", get(now_playing::station_art))
        .route("/api/station/{station}/schedule", get(schedule::azuracast))
        .route("/api/station/{station}/requests", get(requests::list))
        .route("/api/station/{station}/request/{song}", get(requests::submit).post(requests::submit))
        .route("/api/station/{station}/{*other}", get(unsupported))
        .route("/api/time", get(now_playing::time))
        .route("/api/status", get(now_playing::status))
        .route("/api/schedule.html", get(schedule::frame))
        .route("/api/schedule.ics", get(schedule::icalendar))
        .route("/api/schedule.json", get(schedule::for_player))
        .route("/api/cover/{*mount}", get(covers::serve))
        .route("/api/covers/{file}", get(covers::serve_track))
        .route("/api/logo", get(covers::serve_logo))
        .route("/static/public/{file}", get(page::asset))
        .route_layer(map_response(allow_any_origin))
        .with_state(site)
}

/// Lets widgets on other sites read the response.
async fn allow_any_origin(mut response: Response) -> Response {
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// An error in AzuraCast's format.
fn error(status: StatusCode, message: &str) -> Response {
    typed_error(status, "Error", message)
}

/// Like [`error`], with a type by which a client can tell the causes apart.
fn typed_error(status: StatusCode, kind: &str, message: &str) -> Response {
    let body = json!({
        "code": status.as_u16(),
        "type": kind,
        "message": message,
        "formatted_message": message,
        "extra_data": [],
        "success": false,
    });
    (status, Json(body)).into_response()
}

/// A hidden or protected mount gets the same response as one that does not exist.
fn unknown_station() -> Response {
    error(StatusCode::NOT_FOUND, UNKNOWN_STATION)
}

fn unknown_mount() -> Response {
    error(StatusCode::NOT_FOUND, "There is no such public mount. /api/nowplaying lists all of them.")
}

async fn unsupported() -> Response {
    let message = "Of AzuraCast's routes for a station, this server has only nowplaying, schedule and song requests.";
    error(StatusCode::NOT_FOUND, message)
}

/// Uses 302, because the oldest clients follow no other redirect.
fn redirect(url: String) -> Response {
    (StatusCode::FOUND, [(header::LOCATION, url)]).into_response()
}

/// The node's URL as the client sees it.
fn base_url(site: &Site, client: &Client) -> String {
    client.base_url().unwrap_or_else(|| {
        format!("{}://{}", client.scheme(), site.context.view.now().settings.domain().unwrap_or("localhost"))
    })
}
