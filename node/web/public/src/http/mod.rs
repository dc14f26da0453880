//! The HTTP handlers of the public page, the web player and the now-playing API.

mod covers;
mod events;
mod now_playing;
mod page;
mod player;
mod site;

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

pub(crate) fn router(site: Arc<Site>) -> Router {
    Router::new()
        .route("/api/nowplaying", get(now_playing::all))
        .route("/api/nowplaying/", get(now_playing::all))
        .route("/api/nowplaying/{station}", get(now_playing::one))
        .route("/api/nowplaying/{station}/art", get(now_playing::art))
        .route("/api/nowplaying_static/{file}", get(now_playing::static_file))
        .route("/api/live/nowplaying/sse", get(events::subscribe))
        .route("/api/cover/{*mount}", get(covers::serve))
        .route("/api/covers/{file}", get(covers::serve_track))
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
    let body = json!({
        "code": status.as_u16(),
        "type": "Error",
        "message": message,
        "formatted_message": message,
        "extra_data": [],
        "success": false,
    });
    (status, Json(body)).into_response()
}

/// A hidden or protected mount gets the same response as one that does not exist.
fn unknown_station() -> Response {
    error(StatusCode::NOT_FOUND, "There is no such public station. /api/nowplaying lists all ids and shortcodes.")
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
