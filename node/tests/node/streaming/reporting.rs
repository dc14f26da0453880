//! Webhooks, the access log, statsd, and the metrics reference.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use autoradio_node::{config::Statsd, status::exposition};
use autoradio_proto::admin::{HookInfo, ops_client::OpsClient};
use axum::{Json, Router, http::StatusCode, routing::post};
use serde_json::Value;
use tokio::{
    net::{TcpListener, UdpSocket},
    sync::mpsc,
};

use super::*;
use crate::support::http_get;

/// Starts a webhook receiver that fails its first request. Returns its URL and the received events.
async fn receiver() -> (String, mpsc::Receiver<Value>) {
    static IS_UP: AtomicBool = AtomicBool::new(false);
    let (events_tx, events_rx) = mpsc::channel(64);
    let take = move |Json(event): Json<Value>| async move {
        let is_taken = IS_UP.swap(true, Ordering::Relaxed) && events_tx.send(event).await.is_ok();
        if is_taken { StatusCode::NO_CONTENT } else { StatusCode::SERVICE_UNAVAILABLE }
    };
    let port = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}/hook", port.local_addr().expect("it is bound"));
    tokio::spawn(axum::serve(port, Router::new().route("/hook", post(take))).into_future());
    (url, events_rx)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_event_is_posted_once_also_to_a_hook_that_fails_at_first() {
    let (mut cluster, (url, mut posted)) = (Cluster::start(3).await, receiver().await);
    let mut ops = OpsClient::connect(cluster.configs[0].client_urls[0].clone()).await.unwrap();
    for event in ["source-up", "source-down", "listener-in", "listener-out", "node-down"] {
        ops.add_hook(HookInfo { id: 0, event: event.into(), url: url.clone(), ..HookInfo::default() }).await.unwrap();
    }
    let refused =
        ops.add_hook(HookInfo { id: 0, event: "title".into(), url: "file:///a".into(), ..HookInfo::default() }).await;
    assert_eq!(refused.unwrap_err().code(), tonic::Code::InvalidArgument);
    let mut next = async |kind: &str, node: &str| {
        let event = timeout(TIMEOUT, posted.recv()).await.expect(kind).unwrap();
        assert!(event["event"] == kind && event["node"] == node, "{kind} at {node}: {event}");
        event
    };
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    let sender = sending(cluster.context(1), &mounted, "/live", b"one;").await;
    assert_eq!(next("source-up", "n1").await["mount"], "/live");
    let (mut stream, head) = listener(cluster.context(2), "/live", "").await;
    read_to(&mut stream, "one;").await;
    let came = next("listener-in", "n2").await;
    drop(sender);
    next("source-down", "n1").await;
    drop(stream);
    let went = next("listener-out", "n2").await;
    assert!(went["id"] == came["id"] && went["sent_bytes"] == head.len() + 4, "{came} {went}");
    cluster.stop(2).await;
    next("node-down", "n2").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_access_log_has_icecasts_form_and_no_secret_and_follows_a_rotation() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("access.log");
    let cluster = Cluster::start_with(1, |_, config| config.reporting.access_log = Some(path.clone())).await;
    for (target, status) in [("/nothing", 404), ("/status.json", 200)] {
        let request = format!("GET {target}?pass=secret HTTP/1.0\r\nUser-Agent: a\"b\r\nReferer: /?secret\r\n\r\n");
        round_trip(cluster.context(0), &request).await;
        let line = eventually("a line", async || fs::read_to_string(&path).ok().filter(|it| it.ends_with('\n'))).await;
        assert!(line.starts_with("fd00::") && line.contains(" - - [") && line.contains(" \"/\" \"a.b\" "), "{line}");
        assert!(line.contains(&format!(" +0000] \"GET {target} HTTP/1.0\" {status} ")), "{line}");
        fs::rename(&path, dir.path().join("access.log.1")).unwrap();
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_access_log_has_no_login_from_a_url_and_no_bidirectional_character() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("access.log");
    let cluster = Cluster::start_with(1, |_, config| config.reporting.access_log = Some(path.clone())).await;
    let headers = "User-Agent: a\u{202e}b\u{2028}c\r\nReferer: https://anna:secret@a.test/page#secret\r\n";
    let target = "http://anna:secret@b.test/a%E2%80%AEb;pass=secret";
    round_trip(cluster.context(0), &format!("GET {target} HTTP/1.0\r\n{headers}\r\n")).await;
    let line = eventually("a line", async || fs::read_to_string(&path).ok().filter(|it| it.ends_with('\n'))).await;
    assert!(line.contains("\"GET /a.b HTTP/1.0\"") && line.contains("\"https://a.test/page\" \"a.b.c\""), "{line}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn statsd_is_sent_counters_and_gauges() {
    let statsd = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = statsd.local_addr().unwrap().to_string();
    let cluster = Cluster::start_with(1, |_, config| config.reporting.statsd = Statsd::At(address.clone())).await;
    let (mut text, mut datagram) = (String::new(), [0; 1_500]);
    while !(text.contains("autoradio.n0.listeners:0|g\n") && text.contains("autoradio.n0.sent_bytes:0|c\n")) {
        let length = timeout(TIMEOUT, statsd.recv(&mut datagram)).await.expect(&text).unwrap();
        text += &String::from_utf8_lossy(&datagram[..length]);
    }
    cluster.shutdown().await;
}

/// A row of `docs/reference/metrics.md`.
fn row(metric: &exposition::Metric<'_>) -> String {
    let labels = metric.samples.iter().take(1).flat_map(|it| &it.labels).map(|(name, _)| *name);
    let labels: Vec<_> = labels.filter(|name| *name != "le").collect();
    let parts: String = labels.iter().map(|name| format!(".{}", name.to_uppercase())).collect();
    // statsd names a counter without the suffix.
    let stem = metric.name.strip_suffix("_total").filter(|_| metric.kind == "counter").unwrap_or(metric.name);
    let statsd = match stem.strip_prefix("autoradio_") {
        Some(name) if metric.kind == "histogram" => format!("`{}`", name.trim_end_matches("_seconds")),
        Some(name) => format!("`{name}{parts}`"),
        None => String::new(),
    };
    format!("| `{}` | {} | {statsd} | {} | {} |\n", metric.name, labels.join(", "), metric.kind, metric.help)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_table_of_metrics_is_what_a_node_serves_and_has_all_that_monitoring_uses() {
    const RULE: &str = "|---|---|---|---|---|\n";
    // Set up enough state that every label has a value.
    let cluster = Cluster::start(2).await;
    create(cluster.context(0), "/live", MountSettings::default()).await;
    round_trip(cluster.context(0), "GET /nothing HTTP/1.0\r\n\r\n").await;
    let has_labels = |text: &String| text.contains("\"/live\"") && text.contains("node_round_trip_milliseconds{");
    let scrape = async || Some(http_get(&cluster, 0, "/metrics").await).filter(has_labels);
    let text = eventually("the mount is counted and the link is measured", scrape).await;
    cluster.shutdown().await;
    let table: String = exposition::read(&text).iter().map(row).collect::<BTreeSet<_>>().into_iter().collect();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let page = fs::read_to_string(docs.join("reference/metrics.md")).unwrap();
    let (above, written) = page.split_once(RULE).unwrap();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(docs.join("reference/metrics.md"), [above, RULE, &table].concat()).unwrap();
    } else {
        assert!(
            written == table,
            "docs/reference/metrics.md is out of date: run this test with UPDATE_DOCS=1\n{table}"
        );
    }
    for file in ["monitoring/alerts.yml", "monitoring/dashboard.json"] {
        let text = fs::read_to_string(docs.join(file)).unwrap();
        for name in text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|it| it.starts_with("autoradio_")) {
            assert!(table.contains(&format!("`{}`", name.trim_end_matches("_bucket"))), "{file} uses {name}");
        }
    }
}
