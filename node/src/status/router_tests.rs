use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::*;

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
async fn player_script_is_served_at_both_paths() {
    let (_, headers, script) = get_from(&pages(), "/player.js").await;
    assert_eq!(get_from(&pages(), "/static/player.js").await.2, script);
    assert!(headers["content-type"].to_str().unwrap().starts_with("text/javascript") && !script.contains("innerHTML"));
}

#[tokio::test]
async fn status_is_json_without_secrets() {
    let (status, headers, body) = get_from(&pages(), "/status.json").await;
    assert_eq!((status, headers["content-type"].to_str().unwrap()), (StatusCode::OK, "application/json"));
    let json: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(json["mounts"][0]["name"], "/live.ogg");
    assert_eq!(json["cluster"]["can_lose"], 1);
    assert!(!body.contains("192.0.2.9") && !body.contains("argon2"), "{body}");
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
