//! Maps a request to its handler, using the route [`table`].

pub mod table;

use crate::paths::STREAM_PREFIX;
use crate::{head::RequestHead, paths::encoded_path, target::percent_encode};
use autoradio_text::{InvalidValue, MountName, Tags, Title, reserved::is_built_in_path};

use crate::paths;
use table::Handler;

/// The maximum length of a mount name, in bytes. The store enforces the same limit.
const MAX_MOUNT_BYTES: usize = 255;

/// The query parameter that marks a request as already redirected. A node adds it when it redirects an HLS request, a
/// request for the web player's numbered stream, or a listener that an authentication backend has admitted. Earlier
/// versions ignore the parameter.
pub const REDIRECTED: &str = "redirected";

/// Returns the path and query for the redirect that a full node sends in response to an HLS request or to the web
/// player's stream request.
#[must_use]
pub fn redirected_target(head: &RequestHead) -> String {
    let kept = ["v", "ago", "after", "packed"].into_iter().filter_map(|name| Some((name, head.parameter(name)?)));
    let query: String = kept.map(|(name, value)| format!("&{name}={}", percent_encode(value, b"-._~/,"))).collect();
    format!("{}?{REDIRECTED}=1{query}", encoded_path(&head.path))
}

/// Whether this node must serve or reject the request itself instead of redirecting it.
///
/// A request is redirected at most once, which rules out loops. Requests from a CDN (`CDN-Loop`, RFC 8586) are never
/// redirected: the CDN would pass the redirect on, and the player would then bypass the CDN.
#[must_use]
pub fn is_never_redirected(head: &RequestHead) -> bool {
    strip_stream(&head.path).1 || head.parameter(REDIRECTED).is_some() || head.header("cdn-loop").is_some()
}

/// Whether a request for `/admin/` comes from a browser, which gets the console. Programs get Icecast's statistics:
/// they send a password, or they expect a 401 challenge first.
#[must_use]
pub fn wants_console(head: &RequestHead) -> bool {
    // A browser repeats the Basic credentials that it has used for one of Icecast's pages below `/admin/`.
    // Over plain HTTP it sends no `Sec-Fetch-Dest`.
    let is_navigation =
        head.header("sec-fetch-dest") == Some("document") || head.header("upgrade-insecure-requests").is_some();
    let has_password = head.parameter("pass").is_some() || (head.header("authorization").is_some() && !is_navigation);
    // Java's HTTP client asks for HTML by default.
    let asks_for_html = head.header("accept").is_some_and(|types| types.contains("text/html"))
        && !head.user_agent().starts_with("Java");
    asks_for_html && !has_password
}

/// A playlist format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlaylistKind {
    /// `.m3u`
    M3u,
    /// `.pls`
    Pls,
    /// `.xspf`
    Xspf,
}

/// The handler of a request, with the parameters taken from the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// A source connects (`PUT`, `SOURCE`).
    Source {
        /// The mount.
        mount: MountName,
        /// The path began with `/_stream`, so the request is never redirected.
        passthrough: bool,
    },
    /// A player requests the stream (`GET`, `HEAD`).
    Listen {
        /// The mount.
        mount: MountName,
        /// The method is `HEAD`.
        head_only: bool,
        /// The path began with `/_stream`, so the request is never redirected.
        passthrough: bool,
    },
    /// A playlist of the nodes that serve the mount.
    Playlist {
        /// The mount.
        mount: MountName,
        /// The playlist's format.
        kind: PlaylistKind,
        /// The method is `HEAD`.
        head_only: bool,
    },
    /// A `GET` with `after=`, by which the web player requests a stream with numbered frames.
    Numbered(MountName),
    /// An HLS playlist or segment.
    Hls(MountName, paths::Resource),
    /// A public file of a show.
    Show,
    /// A title update (`mode=updinfo`).
    Metadata {
        /// The mount.
        mount: MountName,
        /// `None` if the request has neither `song` nor `title`. The title then stays unchanged.
        title: Option<Title>,
        /// The value of `pass=`, which SHOUTcast's `/admin.cgi` uses.
        password: Option<String>,
    },
    /// A title update at `/admin.cgi` that names no mount. Holds the password from `pass=`, which selects the mount.
    ShoutcastTitle(String),
    /// `OPTIONS` for the server or for a path, including CORS preflight requests.
    Options,
    /// libshout's `OPTIONS` that asks to switch to TLS (RFC 2817). It must get no response, as in Icecast 2.4: if TLS is
    /// required, libshout repeats the request without end after any response but the switch.
    TlsUpgrade,
    /// libshout's `GET /admin/!POKE`. libshout expects a 400 response, from which it identifies the server.
    Poke,
    /// The local Icecast requests authentication of a source.
    IcecastLogin,
    /// A page, served by the daemon's router.
    Http,
    /// An API request, or a file of the console or the public page. The daemon's router serves it, with keep-alive.
    Web,
    /// An alias sends the client to another URL.
    Redirect {
        /// The URL, which has no host.
        location: String,
        /// Whether the client may store the URL in place of the old one.
        is_permanent: bool,
    },
    /// The request is rejected.
    Bad {
        /// The HTTP status.
        status: u16,
        /// The reason, for the response's body.
        reason: String,
    },
}

/// Routes a request. Does not check that the mount exists.
#[must_use]
pub fn route(head: &RequestHead) -> Route {
    route_among(head, &|_| false)
}

/// Like [`route`], but an existing mount takes precedence over a built-in page with the same path.
#[must_use]
pub fn route_among(head: &RequestHead, is_stored: &dyn Fn(&MountName) -> bool) -> Route {
    let is_built_in = |path: &str| {
        is_built_in_path(path) && !MountName::parse(split_playlist(path).0).is_ok_and(|mount| is_stored(&mount))
    };
    let method = head.method.as_str();
    match table::find(method, &head.path) {
        Some(Handler::Options) if head.has_token("upgrade", "TLS/1.0") => Route::TlsUpgrade,
        Some(Handler::Options) => Route::Options,
        _ if method == "CONNECT" || head.path == "*" => bad(400, "this server is not a proxy"),
        Some(Handler::Source) => source(&head.path, is_built_in),
        Some(Handler::Web) => Route::Web,
        Some(Handler::Show) => Route::Show,
        Some(Handler::Poke) => Route::Poke,
        Some(Handler::IcecastLogin) => Route::IcecastLogin,
        Some(Handler::ShoutcastAdmin) if head.parameter("mode") != Some("updinfo") => Route::Http,
        Some(Handler::Metadata | Handler::ShoutcastAdmin) => metadata(head),
        // Any of these paths may belong to a mount, which then takes precedence.
        Some(
            Handler::Listen
            | Handler::Numbered
            | Handler::Playlist(_)
            | Handler::Hls
            | Handler::Alias
            | Handler::Page(_)
            | Handler::PanelPage
            | Handler::Console
            | Handler::IcecastAdmin,
        ) => get(head, method == "HEAD", is_built_in),
        None if is_built_in(&head.path) => Route::Http,
        None => bad(405, "only GET, HEAD, PUT, SOURCE and OPTIONS are served here"),
    }
}

fn bad(status: u16, reason: impl Into<String>) -> Route {
    Route::Bad { status, reason: reason.into() }
}

fn source(path: &str, is_built_in: impl Fn(&str) -> bool) -> Route {
    let (path, passthrough) = strip_stream(path);
    if is_built_in(path) || split_playlist(path).1.is_some() {
        return bad(403, format!("{path} is reserved by the server and cannot be a mount; use another name"));
    }
    match mount_name(path) {
        Ok(mount) => Route::Source { mount, passthrough },
        Err(reason) => bad(404, format!("the path is not a valid mount name: {reason}")),
    }
}

fn get(head: &RequestHead, head_only: bool, is_built_in: impl Fn(&str) -> bool) -> Route {
    let (path, passthrough) = strip_stream(&head.path);
    if is_built_in(path) {
        return if passthrough { bad(404, "the file you requested could not be found") } else { Route::Http };
    }
    let (stem, kind) = split_playlist(path);
    match (mount_name(stem), kind) {
        (Ok(mount), Some(kind)) => Route::Playlist { mount, kind, head_only },
        (Ok(mount), None) if !head_only && head.parameter("after").is_some() => Route::Numbered(mount),
        (Ok(mount), None) => Route::Listen { mount, head_only, passthrough },
        (Err(_), _) => bad(404, "the file you requested could not be found"),
    }
}

fn metadata(head: &RequestHead) -> Route {
    if head.parameter("mode") != Some("updinfo") {
        return bad(400, "mode= must be updinfo");
    }
    let Some(mount) = head.parameter("mount") else {
        return bad(400, "mount= is missing: name the mount that the title is for");
    };
    let (mount, _) = strip_stream(mount);
    let Ok(mount) = mount_name(mount) else { return bad(400, "Source does not exist") };
    Route::Metadata { mount, title: title(head), password: head.parameter("pass").map(str::to_owned) }
}

/// The title in a title update. `None` if the request has neither `song` nor `title`.
#[must_use]
pub fn title(head: &RequestHead) -> Option<Title> {
    let named = |name| head.parameter(name).map(str::trim).filter(|v| !v.is_empty());
    let title = match (named("song"), named("artist"), named("title")) {
        (Some(song), ..) => song.to_owned(),
        (None, Some(artist), Some(title)) => format!("{artist} - {title}"),
        (None, one, other) => one.or(other).unwrap_or_default().to_owned(),
    };
    let [url, artist, song, album, isrc] =
        ["url", "artist", "title", "album", "isrc"].map(|name| named(name).unwrap_or_default());
    let label = Tags::LABEL_NAMES.into_iter().find_map(named).unwrap_or_default();
    let title = Title::new(&title, url).with_tags(Tags { artist, title: song, album, label, isrc });
    head.parameter("song").or(head.parameter("title")).map(|_| title)
}

/// Strips the prefix `/_stream`, and returns whether the path had it.
fn strip_stream(path: &str) -> (&str, bool) {
    match path.strip_prefix(STREAM_PREFIX) {
        Some(rest) if rest.starts_with('/') => (rest, true),
        _ => (path, false),
    }
}

/// Splits off the suffix of an M3U, PLS or XSPF playlist.
#[must_use]
pub fn split_playlist(path: &str) -> (&str, Option<PlaylistKind>) {
    for (suffix, kind) in table::playlist_suffixes() {
        if let Some(stem) = path.strip_suffix(suffix) {
            return (stem, Some(kind));
        }
    }
    (path, None)
}

/// Parses a path as a mount name. Rejects unsafe paths first, then applies the store's rules.
fn mount_name(path: &str) -> Result<MountName, InvalidValue> {
    if path.len() > MAX_MOUNT_BYTES {
        return Err("it is longer than 255 bytes".into());
    }
    if path.chars().any(char::is_control) || path.split('/').any(|segment| segment == "..") {
        return Err("it has control characters or `..`".into());
    }
    MountName::parse(path)
}

#[cfg(test)]
mod tests;
