//! Fails if a route that can serve audio has no row in [`WAYS`].

use autoradio_icy::route::table::{Handler, PathPattern, ROUTES};
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor};
use serde_json::Value;

use super::{super::Client, WAYS};
use crate::support::Cluster;

/// The routes that these tests cannot tell from routes with audio, and that serve none.
const WITHOUT_AUDIO: &[&str] = &[
    "/listen.m3u",
    "/listen.pls",
    // The API's routes are checked one by one.
    "/api/v1/{route}",
    "/api/nowplaying",
    "/api/nowplaying/{station}",
    "/api/nowplaying_static/{file}",
    "/api/live/nowplaying/sse",
    "/api/live/nowplaying/websocket",
    "/api/stations",
    "/api/station/{station}",
    "/api/time",
    "/api/status",
    "/api/schedule.html",
    "/api/schedule.ics",
    "/api/schedule.json",
    "/api/cover/{mount}",
    "/api/covers/{file}",
    "/api/logo",
    "/static/public/{file}",
    "/static/console/{file}",
    "/static/manual/{file}",
    "GET events",
    "GET mounts/{mount}/shows/{name}/episodes/{episode}/cover",
    "GET reports/{kind}",
    "GET mounts/{mount}/spots/csv",
    // This serves an uploaded file, not a mount's stream. `roles.rs` tests who may read it.
    "GET tracks/{track}/audio",
    // The same file for a DJ. `djs.rs` tests who may read it.
    "GET dj/tracks/{track}/audio",
    // A DJ sends audio here.
    "GET dj/live",
    "History/Report",
    // Its bytes are the rules of the time zone.
    "History/Calendar",
    // Their bytes are fingerprints of settings and of password hashes.
    "Ops/ReadImportRecord",
    "Ops/ListDjDigests",
];

/// The match is exhaustive, so that a new handler does not compile until it is classified.
fn may_serve_audio(handler: Handler) -> bool {
    match handler {
        Handler::Listen | Handler::Numbered | Handler::Hls | Handler::Show | Handler::Alias | Handler::Web => true,
        Handler::Source
        | Handler::Playlist(_)
        | Handler::Metadata
        | Handler::ShoutcastAdmin
        | Handler::PanelPage
        | Handler::IcecastAdmin
        | Handler::IcecastLogin
        | Handler::Poke
        | Handler::Options
        | Handler::Page(_)
        | Handler::Console => false,
    }
}

fn http_routes() -> impl Iterator<Item = String> {
    ROUTES.iter().filter(|route| may_serve_audio(route.handler)).map(|route| match route.path {
        PathPattern::Any => "*".to_owned(),
        PathPattern::Exact(path) | PathPattern::Subtree(path) | PathPattern::Template(path) => path.to_owned(),
        PathPattern::Mount(suffix) => format!("/{{mount}}{suffix}"),
    })
}

/// The API's routes that respond with anything other than JSON.
fn api_routes(document: &Value) -> Vec<String> {
    fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
        value.as_object().into_iter().flatten()
    }
    let is_binary = |(status, response): (&String, &Value)| {
        status == "101" || entries(&response["content"]).any(|(media_type, _)| !media_type.ends_with("json"))
    };
    let mut routes = Vec::new();
    for (path, methods) in entries(&document["paths"]) {
        for (method, _) in entries(methods).filter(|(_, operation)| entries(&operation["responses"]).any(is_binary)) {
            routes.push(format!("{} {}", method.to_uppercase(), path.trim_start_matches("/api/v1/")));
        }
    }
    routes
}

fn has_bytes(message: &MessageDescriptor) -> bool {
    message.fields().any(|field| match field.kind() {
        Kind::Message(inner) => has_bytes(&inner),
        kind => kind == Kind::Bytes,
    })
}

/// The admin RPCs whose responses contain bytes.
fn rpcs() -> Vec<String> {
    let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the descriptors are valid");
    let services = pool.services().filter(|service| service.package_name().starts_with("autoradio."));
    let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
    methods
        .filter(|it| has_bytes(&it.output()))
        .map(|it| format!("{}/{}", it.parent_service().name(), it.name()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_that_can_serve_audio_has_a_row() {
    let cluster = Cluster::start(1).await;
    let document = Client::owner(cluster.context(0)).await.call("GET openapi.json").await.expect(200);
    let routes: Vec<_> = http_routes().chain(api_routes(&document)).chain(rpcs()).collect();
    let is_listed = |route: &str| WAYS.iter().any(|way| way.0 == route) || WITHOUT_AUDIO.contains(&route);
    let unlisted: Vec<_> = routes.iter().filter(|route| !is_listed(route)).collect();
    assert!(unlisted.is_empty(), "call Catalog::permit_audio in these routes, and add them to WAYS: {unlisted:?}");
    let known = WITHOUT_AUDIO.iter().chain(&["/{mount}", "GET dj/recordings/audio", "Recordings/Get"]);
    let undetected: Vec<_> = known.filter(|known| !routes.iter().any(|route| route == *known)).collect();
    assert!(undetected.is_empty(), "these routes no longer exist, or are no longer detected: {undetected:?}");
    cluster.shutdown().await;
}
