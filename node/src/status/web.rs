//! Serves the home page, the embeddable player script, and the player's iframe page.

use std::sync::LazyLock;

use axum::{
    http::header,
    response::{Html, IntoResponse},
};
use base64::Engine;
use sha2::{Digest, Sha256};

const INDEX: &str = include_str!("web/index.html");
const FRAME: &str = include_str!("web/frame.html");
/// The player script. It is wrapped in a block, so that it adds no global names to the embedding page.
const PLAYER: &str = concat!(
    "\"use strict\";\n{\n",
    include_str!("web/numbered.js"),
    include_str!("web/sound.js"),
    include_str!("web/element.js"),
    "}\n"
);

static INDEX_POLICY: LazyLock<String> = LazyLock::new(|| policy(INDEX, "'none'"));
static FRAME_POLICY: LazyLock<String> = LazyLock::new(|| policy(FRAME, "*"));

/// The content security policy. It allows only the page's own script and style, and the player, which connects to other
/// nodes and loads cover images.
fn policy(page: &str, ancestors: &str) -> String {
    let (script, style) = (hash_of(page, "script"), hash_of(page, "style"));
    format!(
        "default-src 'none'; script-src 'self' {script}; style-src {style}; connect-src *; media-src * blob:; img-src * data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors {ancestors}"
    )
}

/// The content security policy source for an inline element: the hash of the element's text.
fn hash_of(page: &str, element: &str) -> String {
    let (open, close) = (format!("<{element}>"), format!("</{element}>"));
    let text = page.split_once(&open).and_then(|(_, rest)| rest.split_once(&close)).map_or("", |(text, _)| text);
    format!("'sha256-{}'", base64::engine::general_purpose::STANDARD.encode(Sha256::digest(text)))
}

pub(super) async fn index() -> impl IntoResponse {
    ([(header::CONTENT_SECURITY_POLICY, INDEX_POLICY.as_str())], Html(INDEX))
}

pub(super) async fn frame() -> impl IntoResponse {
    ([(header::CONTENT_SECURITY_POLICY, FRAME_POLICY.as_str())], Html(FRAME))
}

pub(super) async fn player() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "text/javascript; charset=utf-8"), (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], PLAYER)
}
