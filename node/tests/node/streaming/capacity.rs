//! Admission of listeners by bandwidth. The tests stream at 128 kbit/s, so 1 Mbit/s is enough for seven listeners.

use autoradio_launcher::Settled;
use futures_util::future::join_all;

use super::{
    hls::{first_listed, get},
    sender::{frames, read_numbers},
    *,
};

/// Puts `/live` on air, with two segments of HLS. Returns the source and the path of the first segment.
async fn on_air(context: &Context) -> (TcpStream, String) {
    let (_, sender) = start_live(context, &frames(0..470)).await;
    (sender, format!("/live.hls/{}.mp3", first_listed(context, "/live", "player 0").await))
}

/// Connects twelve listeners at once.
async fn crowd(context: &Context) -> Vec<(TcpStream, String)> {
    join_all((0..12).map(|_| listener(context, "/live", ""))).await
}

fn count(listeners: &[(TcpStream, String)], text: &str) -> usize {
    listeners.iter().filter(|(_, head)| head.contains(text)).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_node_redirects_every_kind_of_new_listener_once_and_keeps_its_own() {
    let cluster = Cluster::start_with(2, |index, config| config.bwlimit_mbit_per_s = [100, 1][index]).await;
    let (large, small) = (cluster.context(0), cluster.context(1));
    cluster.settle(Settled::All).await;
    let (_sender, segment) = on_air(large).await;
    assert!(get(small, &segment, "early").await.0.contains(" 200 "));

    let listeners = crowd(small).await;
    let at_large = format!("Location: http://{}", http_addr(large));
    assert_eq!([count(&listeners, " 200 "), count(&listeners, &format!("{at_large}/_stream/live\r\n"))], [6, 6]);
    for (target, redirected) in [
        ("/live.m3u8".to_owned(), "/live.m3u8?redirected=1".to_owned()),
        ("/live.hls/rewind.m3u8?ago=60".into(), "/live.hls/rewind.m3u8?redirected=1&ago=60".into()),
        (format!("{segment}?v=7"), format!("{segment}?redirected=1&v=7")),
        ("/live?after=now&packed=audio/mpeg".into(), "/live?redirected=1&after=now&packed=audio/mpeg".into()),
    ] {
        let (head, _) = get(small, &target, "late").await;
        assert!(head.contains(&format!("{at_large}{redirected}\r\n")) && head.contains("no-store"), "{head}");
        let (head, body) = get(small, &redirected, "late").await;
        assert!(head.contains(" 503 ") && body.contains("--bwlimit"), "{head}{body}");
    }
    assert!(get(small, "/_stream/live", "late").await.0.contains(" 503 "));
    assert!(round_trip(small, "GET /live.m3u8 HTTP/1.0\r\nCDN-Loop: cdn\r\n\r\n").await.contains(" 503 "));
    assert!(get(small, "/live.m3u8", "early").await.0.contains(" 200 "));
    assert!(get(large, "/live.m3u8?redirected=1", "late").await.0.contains(" 200 "));

    drop(listeners);
    eventually("there is room again", async || listener(small, "/live", "").await.1.contains(" 200 ").then_some(()))
        .await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hls_players_use_up_the_bandwidth_of_a_cluster() {
    let cluster = Cluster::start_with(1, |_, config| config.bwlimit_mbit_per_s = 1).await;
    let context = cluster.context(0);
    let (_sender, segment) = on_air(context).await;
    for player in 0..6 {
        assert!(get(context, &segment, &format!("player {player}")).await.0.contains(" 200 "), "{player}");
    }
    for target in ["/live.m3u8", "/live"] {
        let (head, _) = get(context, target, "late").await;
        assert!(head.contains(" 503 ") && head.contains("Retry-After"), "{head}");
    }
    assert!(get(context, "/live.m3u8", "player 5").await.0.contains(" 200 "));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crowd_on_a_slow_link_gets_short_bursts() {
    let cluster = Cluster::start_with(1, |_, config| config.bwlimit_mbit_per_s = 1).await;
    let _on_air = on_air(cluster.context(0)).await;
    let mut bursts = Vec::new();
    for (stream, _) in crowd(cluster.context(0)).await.iter_mut().filter(|(_, head)| head.contains(" 200 ")) {
        bursts.push(read_numbers(stream, 460).await.len());
    }
    // A full five-second burst has 191 frames.
    assert!(bursts.iter().any(|frames| *frames > 150) && bursts.iter().any(|frames| *frames < 100), "{bursts:?}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guessed_limit_refuses_nobody() {
    let cluster = Cluster::start_with(1, |_, config| {
        (config.bwlimit_mbit_per_s, config.detected.bwlimit_is_guess) = (1, true);
    })
    .await;
    let _on_air = on_air(cluster.context(0)).await;
    assert_eq!(count(&crowd(cluster.context(0)).await, " 200 "), 12);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_address_cannot_take_the_last_quarter_of_the_bandwidth() {
    let cluster = Cluster::start_with(1, |_, config| {
        (config.bwlimit_mbit_per_s, config.trusted_proxies) = (2, vec!["127.0.0.1".parse().unwrap()]);
    })
    .await;
    let context = cluster.context(0);
    let _on_air = on_air(context).await;
    let mut listeners = Vec::new();
    for _ in 0..14 {
        listeners.push(listener(context, "/live", "X-Forwarded-For: 192.0.2.1\r\n").await);
    }
    // Ten listeners fit, or nine if the player that fetched the first playlist is still counted.
    assert!((9..=10).contains(&count(&listeners, " 200 ")), "{listeners:?}");
    assert!(listener(context, "/live", "X-Forwarded-For: 192.0.2.2\r\n").await.1.contains(" 200 "));
    cluster.shutdown().await;
}
