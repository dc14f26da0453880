use std::time::Duration;

use autoradio_icy::forwarded::Client;
use axum::body::Body;
use base64::Engine;
use http_body_util::BodyExt;
use sha2::{Digest, Sha256};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::*;

const PAGE: &str = include_str!("web/index.html");

struct Pages {
    router: Router,
    metrics: Arc<Metrics>,
    stop: CancellationToken,
}

fn pages() -> Pages {
    let (metrics, stop) = (Arc::new(Metrics::default()), CancellationToken::new());
    metrics.life.set_ready(true);
    let view = ViewHandle::channel(autoradio_placement::fixture::view()).1;
    let status = StatusPages::new(view.clone(), metrics.life.clone(), None, stop.clone());
    let page = MetricsPage { view, metrics: metrics.clone(), raft: None, by_label: ByLabel::default() };
    Pages { router: routes(status, &page), metrics, stop }
}

async fn get_from(pages: &Pages, path: &str) -> (StatusCode, axum::http::HeaderMap, String) {
    let client = Client { host: Some("radio.test:8000".into()), ..Client::at(([192, 0, 2, 1], 9).into()) };
    let request = Request::builder().uri(path).extension(client).body(Body::empty()).unwrap();
    let response = pages.router.clone().oneshot(request).await.unwrap();
    let (status, headers) = (response.status(), response.headers().clone());
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, headers, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn the_page_runs_only_its_own_script() {
    let (status, headers, body) = get_from(&pages(), "/").await;
    assert_eq!(status, StatusCode::OK);
    assert!(headers["content-type"].to_str().unwrap().starts_with("text/html"));
    let policy = headers["content-security-policy"].to_str().unwrap();
    let empty = base64::engine::general_purpose::STANDARD.encode(Sha256::digest(""));
    assert_eq!(policy.matches("'sha256-").count(), 2, "{policy}");
    assert!(!policy.contains(&empty) && !policy.contains("unsafe"), "{policy}");
    assert_eq!(headers["x-content-type-options"], "nosniff");
    // The page uses nothing that the policy blocks, and never builds markup from data.
    assert_eq!((body.matches("<script>").count(), body.matches("<style").count()), (1, 1));
    for bad in ["innerHTML", "insertAdjacentHTML", "document.write", " style=\"", " onclick=", "http://", "https://"] {
        assert!(!body.contains(bad), "{bad}");
    }
}

#[tokio::test]
async fn only_the_player_may_be_framed() {
    for (path, may) in [("/player.html", true), ("/", false)] {
        let (_, headers, _) = get_from(&pages(), path).await;
        let allows = headers["content-security-policy"].to_str().unwrap().ends_with("frame-ancestors *");
        assert_eq!((allows, !headers.contains_key("x-frame-options")), (may, may), "{path}");
    }
    let (_, headers, script) = get_from(&pages(), "/player.js").await;
    assert_eq!(get_from(&pages(), "/static/player.js").await.2, script);
    assert!(headers["content-type"].to_str().unwrap().starts_with("text/javascript") && !script.contains("innerHTML"));
}

#[tokio::test]
async fn the_status_is_json_with_what_the_page_reads() {
    let (status, headers, body) = get_from(&pages(), "/status.json").await;
    assert_eq!((status, headers["content-type"].to_str().unwrap()), (StatusCode::OK, "application/json"));
    let json: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(json["mounts"][0]["name"], "/live.ogg");
    assert_eq!(json["cluster"]["can_lose"], 1);
    assert!(!body.contains("192.0.2.9") && !body.contains("argon2"), "{body}");
    // Every field that the script reads exists.
    for (kind, of) in
        [("node", &json["nodes"][0]), ("mount", &json["mounts"][0]), ("status", &json), ("cluster", &json["cluster"])]
    {
        for part in PAGE.split(&format!(" {kind}.")).skip(1).chain(PAGE.split(&format!("({kind}.")).skip(1)) {
            let field: String = part.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
            assert!(of.get(&field).is_some(), "{kind}.{field} is not in {of}");
        }
    }
}

#[tokio::test]
async fn icecasts_form_may_be_read_from_other_sites() {
    let (status, headers, body) = get_from(&pages(), "/status-json.xsl").await;
    assert_eq!((status, headers["access-control-allow-origin"].to_str().unwrap()), (StatusCode::OK, "*"));
    let json: serde_json::Value = serde_json::from_str(&body).unwrap();
    let source = &json["icestats"]["source"];
    assert_eq!(source["listeners"], 10, "{json}");
    assert_eq!(source["listenurl"], "http://radio.test:8000/live.ogg");
}

#[tokio::test]
async fn metrics_have_mounts_and_nodes() {
    let (_, headers, body) = get_from(&pages(), "/metrics").await;
    assert!(headers["content-type"].to_str().unwrap().contains("openmetrics"));
    for line in [
        "autoradio_mount_listeners{mount=\"/live.ogg\"} 5",
        "autoradio_node_fit{node=\"host3\"} 1",
        "autoradio_mount_playing{mount=\"/live.ogg\"} 1",
        "autoradio_quorum 1",
    ] {
        assert!(body.lines().any(|l| l == line), "{line} is missing in\n{body}");
    }
}

#[tokio::test]
async fn healthz_has_a_reason() {
    let pages = pages();
    assert_eq!(get_from(&pages, "/healthz").await.0, StatusCode::OK);
    pages.metrics.life.set_ready(false);
    let (status, _, body) = get_from(&pages, "/healthz").await;
    assert_eq!((status, body.as_str()), (StatusCode::SERVICE_UNAVAILABLE, "the node is starting\n"));
    pages.stop.cancel();
    assert!(get_from(&pages, "/healthz").await.2.contains("stopping"));
    assert!(pages.metrics.life.uptime() < Duration::from_secs(60));
}

#[tokio::test]
async fn unknown_path_gets_a_plain_text_404() {
    let (status, headers, body) = get_from(&pages(), "/nowhere").await;
    assert_eq!(status, StatusCode::NOT_FOUND);
    assert!(
        headers["content-type"].to_str().unwrap().starts_with("text/plain") && body.contains("There is nothing here")
    );
}
