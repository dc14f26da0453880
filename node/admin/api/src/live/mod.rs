//! The WebSocket through which a DJ goes on air from a browser.
//!
//! The browser is a source like any other: it passes through `Ingest`, which applies priorities and slots. Its audio is
//! always converted to the mount's format.

mod rules;
mod show;

use autoradio_http::Upgrade;
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{AppendHeaders, IntoResponse, Response},
};
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    auth::DjLogin,
    web::{Api, Problem},
};

/// The subprotocol. A browser offers it beside its ticket, and requires the server to select one of the two.
const PROTOCOL: &str = "autoradio";

pub(crate) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(go_on_air))
}

/// Go on air through a WebSocket
///
/// Authenticate with the cookie, or offer the subprotocols `autoradio` and `ticket.TICKET`. Send WebM or Ogg audio in
/// binary messages, and close the WebSocket to end the show. The server sends `{"state": "waiting"}` or
/// `{"state": "on_air"}` every second. Its last message is `{"state": "ended", "reason": "…", "retry": false}`.
#[utoipa::path(get, path = "/dj/live", tag = "dj", operation_id = "go_on_air",
    responses((status = 101, description = "The connection is now a WebSocket")))]
async fn go_on_air(State(api): State<Api>, login: DjLogin, headers: HeaderMap) -> Result<Response, Problem> {
    let has = |name: HeaderName, wanted: &str| {
        let lists = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
        lists.flat_map(|list| list.split(',')).any(|item| item.trim().eq_ignore_ascii_case(wanted))
    };
    let is_websocket = has(header::UPGRADE, "websocket") && has(header::SEC_WEBSOCKET_VERSION, "13");
    let Some(key) = headers.get(header::SEC_WEBSOCKET_KEY).filter(|_| is_websocket) else {
        return Err(Problem::invalid(
            "this route needs a WebSocket handshake over HTTP/1.1; a proxy must forward the Upgrade header",
        ));
    };
    let accepted =
        [(header::UPGRADE, "websocket".to_owned()), (header::SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()))];
    let protocol = has(header::SEC_WEBSOCKET_PROTOCOL, PROTOCOL).then_some((header::SEC_WEBSOCKET_PROTOCOL, PROTOCOL));
    let user_agent = headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let show = show::Show { http: api.context.http.clone(), login, user_agent: user_agent.to_owned() };
    let upgrade = Upgrade::new(move |connection| show.serve(connection));
    Ok((StatusCode::SWITCHING_PROTOCOLS, accepted, AppendHeaders(protocol), Extension(upgrade)).into_response())
}
