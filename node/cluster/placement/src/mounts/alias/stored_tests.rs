use autoradio_icy::head::{HeadResult, parse_head};
use autoradio_machine::{
    UniqueId,
    alias::{Alias, Kind},
    show::Show,
};

use super::*;

fn name(text: &str) -> MountName {
    MountName::parse(text).unwrap()
}

/// Two stations with the addresses that AzuraCast gave them.
fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    for mount in ["/jazz", "/rock"] {
        catalog.mounts.insert(name(mount), Mount::default().into());
    }
    for (address, kind, mount) in [
        ("/listen/jazz/radio.mp3", Kind::Stream, "/jazz"),
        ("/radio/8000/radio.mp3", Kind::Stream, "/jazz"),
        ("/radio.mp3", Kind::Stream, "/jazz"),
        (":8010/radio.mp3", Kind::Stream, "/rock"),
        (":8005/", Kind::Stream, "/jazz"),
        (":8015/", Kind::Stream, "/rock"),
        ("/My Radio", Kind::Stream, "/rock"),
        ("/hls/jazz/*", Kind::Hls, "/jazz"),
        ("/public/jazz", Kind::Page, "/jazz"),
        ("/public/jazz/*", Kind::Page, "/jazz"),
        ("/public/jazz/embed/*", Kind::Player, "/jazz"),
        ("/public/jazz/playlist.m3u", Kind::M3u, "/jazz"),
        ("/public/jazz/playlist/pls", Kind::Pls, "/jazz"),
        ("/api/station/1/public/podcast/p/episode/*", Kind::Episodes, "/jazz"),
    ] {
        let alias = Alias { mount: name(mount), kind, show: kind.has_show().then_some(UniqueId(7)) };
        catalog.aliases.insert(address.parse().unwrap(), alias.into());
    }
    catalog
}

/// Describes the handling of a request line, which may be followed by `|` and a header.
fn outcome(catalog: &Catalog, port: u16, request: &str) -> String {
    let (line, header) = request.split_once('|').unwrap_or((request, "Host: radio.test"));
    let text = format!("{line} HTTP/1.1\r\n{header}\r\n\r\n");
    let HeadResult::Head { mut head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
    match resolve(catalog, &mut head, &|_| port) {
        Resolution::Redirect(Redirect { alias, rest }) => format!("to {} {} {rest}", alias.kind, alias.mount),
        Resolution::Route(Route::Listen { mount, .. }) => format!("listen {mount}"),
        Resolution::Route(Route::Numbered(mount)) => format!("numbered {mount}"),
        Resolution::Route(Route::Source { mount, .. }) => format!("source {mount}"),
        Resolution::Route(Route::Metadata { mount, .. }) => format!("title {mount}"),
        Resolution::Route(Route::Playlist { mount, kind, .. }) => format!("{kind:?} {mount}"),
        Resolution::Route(Route::Hls(mount, _)) => format!("hls {mount}"),
        Resolution::Route(Route::Bad { status, .. }) => status.to_string(),
        Resolution::Route(other) => format!("{other:?}"),
    }
}

fn assert_outcomes(catalog: &Catalog, cases: &[(u16, &str, &str)]) {
    for (port, request, expected) in cases {
        assert_eq!(outcome(catalog, *port, request).trim_end(), *expected, "port {port}: {request}");
    }
}

#[test]
fn port_and_path_select_the_stream() {
    let cases = [
        (80, "GET /listen/jazz/radio.mp3?1712345678", "listen /jazz"),
        (443, "HEAD /radio/8000/radio.mp3", "listen /jazz"),
        (8000, "GET /radio.mp3", "listen /jazz"),
        (8010, "GET /radio.mp3", "listen /rock"),
        (8010, "GET //radio.mp3/;stream.nsv", "listen /rock"),
        (8010, "GET /radio.mp3?after=now", "numbered /rock"),
        (8010, "GET /radio.mp3.m3u", "M3u /rock"),
        (8000, "GET /radio.mp3.xspf", "Xspf /jazz"),
        (8010, "GET /radio.mp3.m3u8", "to hls /rock"),
        (80, "GET /My%20Radio", "listen /rock"),
        (80, "GET /radio/8010/radio.mp3", "listen /radio/8010/radio.mp3"),
    ];
    assert_outcomes(&catalog(), &cases);
}

#[test]
fn djs_send_audio_and_titles_to_the_root_of_their_port() {
    let cases = [
        (8005, "SOURCE /", "source /jazz"),
        (8015, "PUT //", "source /rock"),
        (8000, "PUT /", "403"),
        (8005, "GET /admin/metadata?mode=updinfo&mount=%2F&song=a", "title /jazz"),
        (8015, "GET /admin/metadata?mode=updinfo&mount=&song=a", "title /rock"),
        (8015, "GET /admin/metadata?mode=updinfo&song=a", "title /rock"),
        (8015, "GET /admin/metadata?mode=updinfo&mount=/jazz&song=a", "title /jazz"),
        (8010, "GET /admin.cgi?mode=updinfo&mount=/radio.mp3&song=a", "title /rock"),
        (80, "GET /admin/metadata?mode=updinfo&song=a", "400"),
        (8005, "GET /;", "listen /jazz"),
        (8015, "GET /|Icy-MetaData: 1", "listen /rock"),
        (8015, "GET /", "Http"),
    ];
    assert_outcomes(&catalog(), &cases);
}

#[test]
fn exact_address_and_longest_folder_come_first() {
    let cases = [
        (80, "GET /hls/jazz/live.m3u8", "to hls /jazz live.m3u8"),
        (80, "GET /public/jazz/", "to page /jazz"),
        (80, "GET /public/jazz/podcast/p/episodes", "to page /jazz podcast/p/episodes"),
        (80, "GET /public/jazz/embed/social", "to player /jazz social"),
        (80, "GET /public/jazz/playlist.m3u", "M3u /jazz"),
        (80, "GET /public/jazz/playlist/pls", "Pls /jazz"),
        (80, "GET /public/jazzy", "listen /public/jazzy"),
        (80, "GET /api/station/1/public/podcast/p/episode/e/download.mp3", "to episodes /jazz e/download.mp3"),
        (80, "GET /api/station/1/schedule", "Web"),
        (80, "PUT /public/jazz", "source /public/jazz"),
        (80, "OPTIONS /hls/jazz/live.m3u8", "Options"),
    ];
    assert_outcomes(&catalog(), &cases);
}

#[test]
fn mount_that_is_created_later_is_never_hidden() {
    let mut catalog = catalog();
    for mount in ["/radio.mp3", "/hls/jazz/live", "/public/jazz/playlist", "/public/jazz/a;b"] {
        catalog.mounts.insert(name(mount), Mount::default().into());
    }
    let cases = [
        (8010, "GET /radio.mp3", "listen /radio.mp3"),
        (8010, "GET /radio.mp3/;", "listen /radio.mp3"),
        (8010, "PUT /radio.mp3", "source /radio.mp3"),
        (8010, "GET /radio.mp3.pls", "Pls /radio.mp3"),
        (8010, "GET /admin/metadata?mode=updinfo&mount=/radio.mp3&song=a", "title /radio.mp3"),
        (80, "GET /hls/jazz/live.m3u8", "hls /hls/jazz/live"),
        (80, "GET /hls/jazz/live.hls/4.mp3", "hls /hls/jazz/live"),
        (80, "GET /public/jazz/playlist.m3u", "M3u /public/jazz/playlist"),
        (80, "GET /public/jazz/a;b", "listen /public/jazz/a;b"),
    ];
    assert_outcomes(&catalog, &cases);
    let hidden = catalog.aliases.iter().filter(|(address, alias)| {
        problem(&catalog, address, alias).is_some_and(|problem| problem.contains("a mount always comes first"))
    });
    let hidden: Vec<_> = hidden.map(|(address, _)| address.to_string()).collect();
    assert_eq!(hidden, ["/public/jazz/playlist.m3u", "/radio.mp3", ":8010/radio.mp3"]);
}

#[test]
fn problem_names_the_missing_target() {
    let (mut catalog, address) = (catalog(), "/feed".parse().unwrap());
    let feed = Alias { mount: name("/talk"), kind: Kind::Feed, show: Some(UniqueId(7)) };
    let mut with_shows = |shows: Option<Vec<Show>>| {
        catalog
            .mounts
            .extend(shows.map(|shows| (name("/talk"), std::sync::Arc::new(Mount { shows, ..Mount::default() }))));
        problem(&catalog, &address, &feed).unwrap_or_default()
    };
    let mut show = Show { id: UniqueId(7), ..Show::default() };
    assert!(with_shows(None).contains("/talk was deleted"));
    assert!(with_shows(Some(Vec::new())).contains("show was deleted"));
    assert!(with_shows(Some(vec![show.clone()])).contains("has no podcast"));
    show.publishing.podcast = true;
    assert_eq!(with_shows(Some(vec![show])), "");
}
