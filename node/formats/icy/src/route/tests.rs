use crate::head::{HeadResult, parse_head};

use super::*;

/// Routes a head that is written on one line, with `|` for each line break.
fn route_of(text: &str) -> String {
    let bytes = format!("{}\r\n\r\n", text.replace('|', "\r\n"));
    let HeadResult::Head { head, .. } = parse_head(bytes.as_bytes()) else {
        panic!("{text}: {:?}", parse_head(bytes.as_bytes()))
    };
    match route(&head) {
        Route::Source { mount, passthrough } => {
            format!("source {mount}{}", if passthrough { " passthrough" } else { "" })
        }
        Route::Listen { mount, head_only, passthrough } => {
            format!(
                "listen {mount}{}{}",
                if head_only { " head" } else { "" },
                if passthrough { " passthrough" } else { "" }
            )
        }
        Route::Playlist { mount, kind, head_only } => {
            format!("playlist {mount} {kind:?}{}", if head_only { " head" } else { "" })
        }
        Route::Metadata { title: None, .. } => "no title".into(),
        Route::Metadata { mount, title: Some(title), password } => {
            format!("title {mount} {:?} {password:?}", title.text())
        }
        Route::ShoutcastTitle(password) => format!("shoutcast title {password}"),
        Route::Options => "options".into(),
        Route::TlsUpgrade => "upgrade".into(),
        Route::Poke => "poke".into(),
        Route::Redirect { location, .. } => format!("redirect {location}"),
        Route::IcecastLogin => "icecast-login".into(),
        Route::Http => "http".into(),
        Route::Web => "web".into(),
        Route::Show => "show".into(),
        Route::Numbered(mount) => format!("numbered {mount}"),
        Route::Hls(mount, resource) => format!("hls {mount} {resource:?}"),
        Route::Bad { status, .. } => format!("bad {status}"),
    }
}

/// The heads of ffmpeg 5.1, curl 7.88 and GStreamer 1.22 (libshout 2.4.6) are recordings, with the port changed to 80.
/// The others are reconstructed from the encoders' known behaviour.
#[test]
fn real_sources() {
    for (client, head, expected) in [
        (
            "ffmpeg",
            "PUT /live.ogg HTTP/1.1|User-Agent: Lavf/59.27.100|Accept: */*|Expect: 100-continue|Connection: close|Host: 127.0.0.98:80|Content-Type: application/ogg|Icy-MetaData: 1|Ice-Name: x|Ice-Public: 0|Authorization: Basic c291cmNlOmhhY2ttZQ==",
            "source /live.ogg",
        ),
        (
            "ffmpeg legacy",
            "SOURCE /live.mp3 HTTP/1.1|User-Agent: Lavf/59.27.100|Accept: */*|Connection: close|Host: 127.0.0.98:80|Content-Type: audio/mpeg|Icy-MetaData: 1|Ice-Public: 0|Authorization: Basic c291cmNlOmhhY2ttZQ==",
            "source /live.mp3",
        ),
        (
            "gstreamer, first SOURCE",
            "SOURCE /live.ogg HTTP/1.0|Host: 127.0.0.98:80|User-Agent: GStreamer 1.22.0|Content-Type: application/ogg|Content-Length: 0|Connection: Keep-Alive|ice-public: 0|ice-name: |ice-description: |ice-genre: |Prefer: return=minimal",
            "source /live.ogg",
        ),
        (
            "ezstream, first",
            "SOURCE /live.ogg HTTP/1.0|Host: radio.test:80|User-Agent: ezstream/1.0.2|Content-Type: application/ogg|Content-Length: 0|Connection: Keep-Alive|Prefer: return=minimal|ice-name: x|ice-public: 0|ice-audio-info: bitrate=128;channels=2",
            "source /live.ogg",
        ),
        (
            "gstreamer (libshout) upgrade",
            "OPTIONS * HTTP/1.1|Host: 127.0.0.98:80|User-Agent: GStreamer 1.22.0|Connection: Upgrade|Upgrade: TLS/1.0, HTTP/1.1",
            "upgrade",
        ),
        ("gstreamer poke", "GET /admin/!POKE HTTP/1.1|Host: 127.0.0.98:80|User-Agent: GStreamer 1.22.0", "poke"),
        (
            "gstreamer, second SOURCE",
            "SOURCE /live.ogg HTTP/1.0|Authorization: Basic c291cmNlOmhhY2ttZQ==|Host: 127.0.0.98:80|User-Agent: GStreamer 1.22.0|Content-Type: application/ogg|ice-public: 0|ice-name: |ice-description: |ice-genre: |Prefer: return=minimal",
            "source /live.ogg",
        ),
        (
            "liquidsoap",
            "SOURCE /live.mp3 HTTP/1.0|Host: radio.test|Authorization: Basic c291cmNlOmhhY2ttZQ==|User-Agent: Liquidsoap/2.1.3 (Unix; OCaml 4.13.1)|Content-Type: audio/mpeg|ice-name: x|ice-public: 1",
            "source /live.mp3",
        ),
        (
            "curl -T -",
            "PUT /live.mp3 HTTP/1.1|Host: 127.0.0.98:80|Authorization: Basic c291cmNlOmhhY2ttZQ==|User-Agent: curl/7.88.1|Accept: */*|Transfer-Encoding: chunked|Content-Type: audio/mpeg|Expect: 100-continue",
            "source /live.mp3",
        ),
        (
            "old icecast source",
            "SOURCE /live.mp3 ICE/1.0|content-type: audio/mpeg|Authorization: Basic c291cmNlOmhhY2ttZQ==",
            "source /live.mp3",
        ),
        ("pass through", "PUT /_stream/dir/live.mp3 HTTP/1.1|Host: x", "source /dir/live.mp3 passthrough"),
    ] {
        assert_eq!(route_of(head), expected, "{client}");
    }
}

/// mpv's head is a recording. The others are reconstructed from the clients' known behaviour.
#[test]
fn real_players_and_title_senders() {
    for (client, head, expected) in [
        (
            "mpv",
            "GET /live.ogg HTTP/1.1|User-Agent: libmpv|Accept: */*|Range: bytes=0-|Connection: close|Host: 127.0.0.98:80|Icy-MetaData: 1",
            "listen /live.ogg",
        ),
        (
            "VLC",
            "GET /live.ogg HTTP/1.1|Host: radio.test:80|Accept: */*|Accept-Language: en_US|User-Agent: VLC/3.0.18 LibVLC/3.0.18|Range: bytes=0-",
            "listen /live.ogg",
        ),
        (
            "Chromium",
            "GET /live.ogg HTTP/1.1|Host: radio.test|Connection: keep-alive|Accept-Encoding: identity;q=1, *;q=0|User-Agent: Mozilla/5.0|Accept: */*|Range: bytes=0-",
            "listen /live.ogg",
        ),
        ("kitchen radio", "GET /live.mp3 HTTP/1.0|Icy-MetaData: 1", "listen /live.mp3"),
        ("head", "HEAD /live.mp3 HTTP/1.0", "listen /live.mp3 head"),
        ("relayed", "GET /_stream/live.mp3 HTTP/1.0", "listen /live.mp3 passthrough"),
        (
            "libshout title",
            "GET /admin/metadata?mode=updinfo&mount=/live.mp3&song=Nina+Simone&charset=UTF-8 HTTP/1.0|User-Agent: libshout/2.4.6",
            "title /live.mp3 \"Nina Simone\" None",
        ),
        (
            "artist and title",
            "GET /admin/metadata.xsl?mode=updinfo&mount=%2Flive.mp3&artist=A&title=B HTTP/1.0",
            "title /live.mp3 \"A - B\" None",
        ),
        (
            "shoutcast title",
            "GET /admin.cgi?pass=hackme&mode=updinfo&mount=/_stream/a.mp3&song=A B HTTP/1.0",
            "title /a.mp3 \"A B\" Some(\"hackme\")",
        ),
        (
            "only a title",
            "GET /admin/metadata?mode=updinfo&mount=/a.mp3&title=B%0A HTTP/1.0",
            "title /a.mp3 \"B\" None",
        ),
        ("no title", "GET /admin/metadata?mode=updinfo&mount=/a.mp3 HTTP/1.0", "no title"),
        ("an empty title", "GET /admin/metadata?mode=updinfo&mount=/a.mp3&song= HTTP/1.0", "title /a.mp3 \"\" None"),
    ] {
        assert_eq!(route_of(head), expected, "{client}");
    }
}

#[test]
fn paths() {
    for (head, expected) in [
        ("GET / HTTP/1.0", "http"),
        ("GET /status.json HTTP/1.0", "http"),
        ("GET /status-json.xsl HTTP/1.0", "http"),
        ("GET /metrics HTTP/1.0", "http"),
        ("GET /healthz?x=1 HTTP/1.0", "http"),
        ("GET /admin/stats HTTP/1.0", "http"),
        ("POST /admin/thing HTTP/1.0", "http"),
        ("GET /administration.ogg HTTP/1.0", "listen /administration.ogg"),
        ("GET /a/b.m3u HTTP/1.0", "playlist /a/b M3u"),
        ("GET /live.ogg.m3u HTTP/1.0", "playlist /live.ogg M3u"),
        ("HEAD /live.ogg.pls HTTP/1.0", "playlist /live.ogg Pls head"),
        ("GET /_stream/live.ogg.xspf HTTP/1.0", "playlist /live.ogg Xspf"),
        ("GET http://radio.test/live.ogg HTTP/1.0", "listen /live.ogg"),
        ("OPTIONS /live.ogg HTTP/1.0", "options"),
        ("POST /live.ogg HTTP/1.0", "bad 405"),
        ("DELETE /live.ogg HTTP/1.0", "bad 405"),
        ("CONNECT http://x/ HTTP/1.0", "bad 400"),
        ("GET * HTTP/1.0", "bad 400"),
        ("GET /a/../b HTTP/1.0", "bad 404"),
        ("GET /%2e%2e/b HTTP/1.0", "bad 404"),
        ("GET /_stream/metrics HTTP/1.0", "bad 404"),
        ("PUT /../b HTTP/1.0", "bad 404"),
        ("PUT / HTTP/1.0", "bad 403"),
        ("SOURCE /status.json HTTP/1.0", "bad 403"),
        ("PUT /admin/metadata HTTP/1.0", "bad 403"),
        ("PUT /_stream HTTP/1.0", "bad 403"),
        ("PUT /live.ogg.m3u HTTP/1.0", "bad 403"),
        ("SOURCE /admin.cgi HTTP/1.0", "bad 403"),
        ("PUT /_stream/_stream/a HTTP/1.0", "bad 403"),
        ("GET /admin/metadata?mount=/a HTTP/1.0", "bad 400"),
        ("GET /admin/metadata?mode=updinfo HTTP/1.0", "bad 400"),
        ("GET /admin/metadata?mode=updinfo&mount=a HTTP/1.0", "bad 400"),
    ] {
        assert_eq!(route_of(head), expected, "{head}");
    }
    assert_eq!(route_of(&format!("GET /{} HTTP/1.0", "a".repeat(255))), "bad 404");
    assert_eq!(route_of(&format!("PUT /{} HTTP/1.0", "a".repeat(254))), format!("source /{}", "a".repeat(254)));
}

#[test]
fn title_update_carries_tags_in_the_declared_charset() {
    let query =
        "mode=updinfo&mount=/a&charset=latin1&artist=A+-+B&title=C&album=Z%FCrich&publisher=L&isrc=USRC17607839";
    let request = format!("GET /admin/metadata?{query} HTTP/1.0\r\n\r\n");
    let HeadResult::Head { head, .. } = parse_head(request.as_bytes()) else { panic!("{request}") };
    let title = title(&head).unwrap();
    assert_eq!(title.text(), "A - B - C");
    assert_eq!(title.tags(), Tags { artist: "A - B", title: "C", album: "Zürich", label: "L", isrc: "USRC17607839" });
}

#[test]
fn api_requests_do_not_reach_the_stream_handlers() {
    for (head, expected) in [
        ("PUT /api/v1/files/a.mp3 HTTP/1.1", "web"),
        ("OPTIONS /api/v1/session HTTP/1.1", "web"),
        ("GET /api/v1/mounts/dj%2Flive.m3u HTTP/1.1", "web"),
        ("DELETE /api/v1/mounts/a?after=1 HTTP/1.1", "web"),
        ("SOURCE /api/v1/files/a.mp3 HTTP/1.1", "bad 403"),
        ("PUT /api/nowplaying HTTP/1.1", "bad 403"),
        ("OPTIONS /api/nowplaying HTTP/1.1", "options"),
        ("GET /apiary.mp3 HTTP/1.1", "listen /apiary.mp3"),
    ] {
        assert_eq!(route_of(head), expected, "{head}");
    }
}

#[test]
fn api_uploads_are_parsed_strictly() {
    let head = b"PUT /api/v1/files/a HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n";
    assert!(matches!(parse_head(head), HeadResult::Bad { status: 400, .. }));
}

#[test]
fn browsers_get_the_console_and_programs_get_statistics() {
    for (query, headers, expected) in [
        ("", "Accept: text/html,*/*;q=0.8", true),
        ("", "Accept: text/html|Authorization: Basic YTpi|Sec-Fetch-Dest: document", true),
        ("", "Accept: text/html|Authorization: Basic YTpi|Upgrade-Insecure-Requests: 1", true),
        ("", "Accept: text/html|Authorization: Basic YTpi", false),
        ("?pass=secret", "Accept: text/html|Sec-Fetch-Dest: document", false),
        ("", "Accept: */*", false),
        ("", "Accept: text/html, image/gif, image/jpeg|User-Agent: Java/17.0.2", false),
    ] {
        let request = format!("GET /admin/{query} HTTP/1.1|{headers}||").replace('|', "\r\n");
        let HeadResult::Head { head, .. } = parse_head(request.as_bytes()) else { panic!("{request}") };
        assert_eq!(wants_console(&head), expected, "{request}");
    }
}
