//! What status views show of a mount, and what a node does without a majority.

use autoradio_proto::admin::{GetMountRequest, Playing, RelaySettings, StatusRequest};
use tokio::net::TcpListener;

use super::{sender::frames, *};

async fn playing_when(context: &Context, mount: &str, is_wanted: impl Fn(&Playing) -> bool) -> Playing {
    let show = async || admin(context).await.get_mount(GetMountRequest { name: mount.into() }).await.ok();
    eventually("the mount plays that", async || show().await?.into_inner().playing.filter(&is_wanted)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_shows_why_a_relay_fails_and_public_pages_hide_its_address() {
    let cluster = Cluster::start(2).await;
    let station = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let urls = vec![format!("http://{}/upstream?key=secret", station.local_addr().unwrap())];
    let station = tokio::spawn(async move {
        while let Ok((mut stream, _)) = station.accept().await {
            head_of(&mut stream).await;
            let _closed = stream.write_all(b"HTTP/1.0 404 Not Found\r\n\r\n").await;
        }
    });
    let relay = Some(RelaySettings { urls, on_demand: false, allow_private: true });
    let mounted = create(cluster.context(0), "/a", MountSettings { relay, ..Default::default() }).await;
    for context in cluster.running() {
        let playing = playing_when(context, "/a", |playing| playing.detail.contains("404")).await;
        assert!(playing.impaired && playing.kind == "nothing" && !playing.detail.contains("secret"), "{playing:?}");
        wait_for_page(context, &mounted, "/status.json", "all relay URLs failed").await;
        wait_for_page(context, &mounted, "/metrics", "autoradio_relays_failing 1").await;
        assert!(!page(context, "/status.json").await.contains("upstream"));
    }
    station.abort();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_majority_and_audio_turns_listeners_away_until_either_returns() {
    let mut cluster = Cluster::start(2).await;
    let settings = MountSettings { hold_ms: Some(600_000), ..Default::default() };
    let mounted = create(cluster.context(0), "/live", settings).await;
    create(cluster.context(0), "/idle", MountSettings::default()).await;
    let _sender = sending(cluster.context(1), &mounted, "/live", &frames(0..470)).await;
    assert!(page(cluster.context(0), "/live.m3u8").await.contains(" 200 "));
    let (mut held, _) = listener(cluster.context(0), "/live", "").await;
    cluster.stop(1).await;

    let survivor = cluster.context(0);
    timeout(TIMEOUT, held.read_to_end(&mut Vec::new())).await.expect("the listener is released").unwrap();
    for target in ["/live", "/live.m3u8", "/live.m3u", "/live?after=now", "/_stream/live"] {
        let answer = page(survivor, target).await;
        assert!(answer.contains(" 503 ") && answer.contains("no audio for /live"), "{target}: {answer}");
    }
    assert!(page(survivor, "/idle").await.contains(" 404 "));
    wait_for_page(survivor, &mounted, "/healthz", "no majority, and no audio for /live\n").await;
    assert!(playing_when(survivor, "/live", |playing| playing.kind == "nothing").await.since_ms.is_some());

    cluster.restart(1).await;
    wait_for_page(cluster.context(0), &mounted, "/healthz", " 200 ").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_restarts_alone_becomes_ready() {
    let mut cluster = Cluster::start(2).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    cluster.stop(1).await;
    cluster.stop(0).await;
    cluster.restart(0).await;
    wait_for_page(cluster.context(0), &mounted, "/healthz", " 200 ").await;
    wait_for_page(cluster.context(0), &mounted, "/status.json", "configuration changes need both nodes").await;
    assert_eq!(playing_when(cluster.context(0), "/live", |_| true).await.reason, "no source is connected");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_source_is_a_warning_of_its_mount_and_dead_air_on_every_node() {
    let cluster = Cluster::start(2).await;
    let settings = MountSettings { silence_after_ms: Some(1_000), ..Default::default() };
    let mounted = create(cluster.context(0), "/live", settings).await;
    create(cluster.context(0), "/other", MountSettings::default()).await;
    // The source stays connected, and sends nothing more.
    let _sender = sending(cluster.context(1), &mounted, "/live", &frames(0..40)).await;
    for context in cluster.running() {
        let warned = async || {
            let status = admin(context).await.status(StatusRequest {}).await.ok()?.into_inner();
            let has_dead_air = status.problems.first().is_some_and(|problem| problem.starts_with("Dead air on /live:"));
            // Replication may not have begun yet, which is a third problem.
            (has_dead_air && status.problems.len() == 2 && !status.mounts[0].warnings.is_empty()).then_some(status)
        };
        let status = eventually("the status shows dead air and a warning", warned).await;
        assert_eq!(status.health, "degraded");
        assert_eq!((&status.mounts[0].warnings[..], status.mounts[1].warnings.len()), (&status.problems[1..], 0));
        wait_for_page(context, &mounted, "/metrics", "autoradio_mount_warnings 1").await;
        wait_for_page(context, &mounted, "/metrics", "autoradio_problems 1").await;
        wait_for_page(context, &mounted, "/healthz", " 200 ").await;
    }
    cluster.shutdown().await;
}
