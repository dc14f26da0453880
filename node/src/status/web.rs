//! Serves the home page, the embeddable player script, and the player's iframe page.

use std::sync::LazyLock;

use autoradio_icy::{forwarded::Client, head::RequestHead, xml::escaped};
use autoradio_public::Public;
use axum::{
    Extension,
    http::header,
    response::{Html, IntoResponse, Response},
};
use base64::Engine;
use sha2::{Digest, Sha256};

const FRAME: &str = include_str!("web/frame.html");
/// The start of the player's element in [`FRAME`]. The default attributes are inserted after it.
const FRAME_PLAYER: &str = "<autoradio-player";
/// The player script. It is wrapped in a block, so that it adds no global names to the embedding page.
const PLAYER: &str = concat!(
    "\"use strict\";\n{\n",
    include_str!("web/numbered.js"),
    include_str!("web/video.js"),
    include_str!("web/sound.js"),
    include_str!("web/element.js"),
    "}\n"
);

/// The iframe page's content security policy. It allows only the page's own script and style, and the player, which
/// connects to other nodes and loads cover images.
static FRAME_POLICY: LazyLock<String> = LazyLock::new(|| {
    let (script, style) = (hash_of(FRAME, "script"), hash_of(FRAME, "style"));
    format!(
        "default-src 'none'; script-src 'self' {script}; style-src {style}; connect-src *; media-src * blob:; img-src * data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors *"
    )
});

/// The content security policy source for an inline element: the hash of the element's text.
fn hash_of(page: &str, element: &str) -> String {
    let (open, close) = (format!("<{element}>"), format!("</{element}>"));
    let text = page.split_once(&open).and_then(|(_, rest)| rest.split_once(&close)).map_or("", |(text, _)| text);
    format!("'sha256-{}'", base64::engine::general_purpose::STANDARD.encode(Sha256::digest(text)))
}

pub(super) async fn index(
    Extension(public): Extension<Public>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    public.page(&client, &head)
}

pub(super) async fn frame(Extension(public): Extension<Public>, Extension(head): Extension<RequestHead>) -> Response {
    let mut element = FRAME_PLAYER.to_owned();
    if let Some(defaults) = public.player_defaults(head.parameter("mount").filter(|mount| !mount.is_empty())) {
        element += &format!(" mount=\"{}\"", escaped(defaults.mount.as_str()));
        element.extend(defaults.cover.map(|cover| format!(" cover=\"{}\"", escaped(&cover))));
    }
    let page = FRAME.replacen(FRAME_PLAYER, &element, 1);
    ([(header::CONTENT_SECURITY_POLICY, FRAME_POLICY.as_str())], Html(page)).into_response()
}

pub(super) async fn player() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "text/javascript; charset=utf-8"), (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], PLAYER)
}
