//! Serves the embeddable player script, and the player's iframe page.

use std::sync::LazyLock;

use autoradio_icy::{head::RequestHead, xml::escaped};
use axum::{
    http::header,
    response::{Html, IntoResponse, Response},
};
use data_encoding::BASE64;
use sha2::{Digest, Sha256};

use super::Site;
use crate::rules::{cover::Cover, language::player_words};

const FRAME: &str = include_str!("../../web/player/frame.html");
/// The start of the player's element in [`FRAME`]. The default attributes are inserted after it.
const FRAME_PLAYER: &str = "<autoradio-player";
const PLAYER_CODE: &str = concat!(
    include_str!("../../web/player/numbered.js"),
    include_str!("../../web/player/video.js"),
    include_str!("../../web/player/delay.js"),
    include_str!("../../web/player/sound.js"),
    include_str!("../../web/player/language.js"),
    include_str!("../../web/player/shows.js"),
    include_str!("../../web/player/element.js"),
);
/// The player script. It is wrapped in a block, so that it adds no global names to the embedding page.
static PLAYER: LazyLock<String> =
    LazyLock::new(|| format!("\"use strict\";\n{{\nconst WORDS = {};\n{PLAYER_CODE}}}\n", player_words()));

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
    format!("'sha256-{}'", BASE64.encode(&Sha256::digest(text)))
}

/// The iframe page, for the requested mount or else the main mount. The player gets no attributes if that mount is not
/// listed.
pub(crate) fn player_frame(site: &Site, head: &RequestHead) -> Response {
    let (snapshot, mut element) = (site.snapshot(), FRAME_PLAYER.to_owned());
    if let Some((_, mount)) = snapshot.stations.requested(head) {
        element += &format!(" mount=\"{}\"", escaped(mount.as_str()));
        let cover = Cover::of_mount(&snapshot.view.catalog, mount);
        if cover != Cover::Default {
            element += &format!(" cover=\"{}\"", escaped(&cover.url("")));
        }
    }
    let page = FRAME.replacen(FRAME_PLAYER, &element, 1);
    ([(header::CONTENT_SECURITY_POLICY, FRAME_POLICY.as_str())], Html(page)).into_response()
}

/// Serves the player script.
pub async fn player_script() -> impl IntoResponse {
    (
        [(header::CONTENT_TYPE, "text/javascript; charset=utf-8"), (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")],
        PLAYER.as_str(),
    )
}
