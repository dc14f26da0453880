//! HLS behind a cache.

use std::{collections::BTreeMap, path::Path, process::Stdio};

use futures_util::{StreamExt, stream};
use tokio::process::{Child, Command};

use super::{hls::get, sender::frames, *};
use crate::support::free_addr;

/// The full path of nginx, because Debian installs it outside the `PATH` of ordinary users.
const NGINX: &str = "/usr/sbin/nginx";
const PLAYERS: usize = 1_000;
/// The number of concurrent players. It keeps the test and nginx within the limit of 1,024 open files.
const PLAYERS_AT_ONCE: usize = 200;

/// Starts nginx in front of the cluster, with the configuration that the manual shows.
async fn nginx(cluster: &Cluster, folder: &Path, address: SocketAddr) -> Child {
    let manual = include_str!("../../../../docs/streaming/hls.md");
    let shown = manual.split_once("```nginx\n").and_then(|(_, rest)| rest.split_once("```")).expect("it is there").0;
    let mut site = shown.replace("listen 80;", &format!("listen {address};")).replace("/var/cache/nginx-hls", "cache");
    for index in 0..3 {
        site = site
            .replace(&format!("host{}.radio.example.org", index + 1), &http_addr(cluster.context(index)).to_string());
    }
    let temporary =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|it| format!("{it}_temp_path {it};")).concat();
    let whole = format!(
        "daemon off; master_process off; user root; pid nginx.pid; events {{ worker_connections 1000; }}
         http {{ access_log off; {temporary} {site} }}"
    );
    std::fs::write(folder.join("nginx.conf"), whole).expect("the folder is writable");
    let mut command = Command::new(NGINX);
    command.arg("-p").arg(folder).args(["-c", "nginx.conf", "-e", "stderr"]).stdin(Stdio::null());
    let child = command.kill_on_drop(true).spawn().expect("nginx starts");
    wait_until_open(address).await;
    child
}

/// The body of a successful response.
async fn fetch(cache: SocketAddr, target: &str, player: usize) -> Vec<u8> {
    let mut stream = connect(cache, &format!("GET {target} HTTP/1.0\r\nUser-Agent: player {player}\r\n\r\n")).await;
    let mut response = Vec::new();
    timeout(TIMEOUT, stream.read_to_end(&mut response)).await.expect("a response").expect("a whole one");
    assert!(response.starts_with(b"HTTP/1.1 200 "), "{target}: {:.400}", String::from_utf8_lossy(&response));
    let head = response.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("a head");
    response.split_off(head + 4)
}

/// Fetches the playlist and its segments, and returns the size of each.
async fn play(cache: SocketAddr, player: usize) -> BTreeMap<String, u64> {
    let playlist = String::from_utf8(fetch(cache, "/live.m3u8", player).await).expect("a playlist is text");
    let mut sizes = BTreeMap::new();
    for uri in playlist.lines().filter(|line| !line.starts_with('#')) {
        sizes.insert(uri.to_owned(), fetch(cache, &format!("/{uri}"), player).await.len() as u64);
    }
    sizes
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_players_behind_nginx_cause_about_one_request_per_segment() {
    if !autoradio_skip::require_program(NGINX) {
        return;
    }
    let (cluster, folder, cache) = (Cluster::start(3).await, tempfile::tempdir().unwrap(), free_addr());
    let mut nginx = nginx(&cluster, folder.path(), cache).await;
    let (_, _sender) = start_live(cluster.context(0), &frames(0..470)).await;

    let began = std::time::Instant::now();
    let players = stream::iter(0..PLAYERS).map(|player| play(cache, player));
    let played: Vec<_> = players.buffer_unordered(PLAYERS_AT_ONCE).collect().await;
    assert!(played[0].len() == 2 && played.iter().all(|sizes| *sizes == played[0]), "{:?}", played[0]);
    let at_nodes = || (0..3).map(|index| &cluster.context(index).metrics.events);
    let sent: u64 = at_nodes().map(|metrics| metrics.sent_bytes_total.get()).sum();
    let once: u64 = played[0].values().sum();
    assert!((once..=2 * once).contains(&sent), "the nodes sent {sent} bytes for segments of {once}");
    // Expect one response to the source, at most two for each segment, and one playlist per second.
    let responses: u64 = at_nodes().map(|metrics| metrics.responses_total.get_or_create(&[("code", 200)]).get()).sum();
    assert!((3..=7 + began.elapsed().as_secs()).contains(&responses), "{responses} in {:?}", began.elapsed());
    println!("{PLAYERS} players: {responses} responses and {sent} bytes for segments of {once} bytes");
    nginx.kill().await.unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_successful_responses_of_hls_are_cacheable() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (mounted, _sender) = start_live(context, &frames(0..470)).await;
    let (_, playlist) = get(context, "/live.m3u8", "a").await;
    let (path, checksum) = playlist.lines().find_map(|line| line.split_once("?v=")).expect(&playlist);
    for (target, caching) in [
        ("/live.m3u8".to_owned(), "public, max-age=1"),
        ("/live.hls/variants.m3u8".into(), "public, max-age=1"),
        (format!("/{path}?v={checksum}"), "public, max-age=86400, immutable"),
        (format!("/{path}"), "no-cache, no-store"),
        (format!("/{path}?v=x"), "no-cache, no-store"),
        ("/other.m3u8".into(), "no-cache, no-store"),
    ] {
        let (head, _) = get(context, &target, "a").await;
        assert!(head.contains(&format!("\r\nCache-Control: {caching}\r\n")), "{target}: {head}");
        assert!(head.contains("Access-Control-Allow-Origin: *") && !head.contains("Vary"), "{target}: {head}");
        assert_eq!(head.contains("Pragma"), caching.contains("no-store"), "{target}: {head}");
    }
    assert!(get_as(context, &mounted, "/live.m3u8").await.contains("Cache-Control: private, max-age=1\r\n"));
    cluster.shutdown().await;
}
