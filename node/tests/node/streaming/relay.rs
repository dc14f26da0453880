//! Relay mounts, with an upstream server that sends numbered frames.

use std::time::Duration;

use autoradio_proto::admin::{
    ApplyMountsRequest, AuditRequest, EditMountRequest, GetMountRequest, RelaySettings, StatusRequest, WantedMount,
    ops_client::OpsClient, people_client::PeopleClient,
};
use autoradio_runtime::watched::WatchExt;
use tokio::{
    net::TcpListener,
    sync::watch,
    task::{JoinHandle, JoinSet},
    time::{Instant, sleep},
};
use tokio_util::task::AbortOnDropHandle;

use super::*;

/// The size of an MP3 frame at 128 kbit/s and 44.1 kHz.
const FRAME_BYTES: usize = 417;
const FRAME: Duration = Duration::from_nanos(26_122_449);
/// The upstream server's burst in frames: 4 s.
const BURST: u32 = 150;

fn frame(number: u32) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0x44][..], &number.to_be_bytes(), &[0x55; FRAME_BYTES - 8]].concat()
}

/// Starts an upstream server. Servers with the same `began` send the same frames.
async fn server(began: Instant) -> (String, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}/live", listener.local_addr().expect("it is bound"));
    let task = tokio::spawn(async move {
        let mut players = JoinSet::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            players.spawn(async move {
                let _request = stream.read(&mut [0; 1024]).await;
                let head = "ICY 200 OK\r\ncontent-type:audio/mpeg\r\nicy-name:Elsewhere\r\n\r\n";
                let now = || u32::try_from(began.elapsed().as_nanos() / FRAME.as_nanos()).expect("a test is short");
                let mut next = now().saturating_sub(BURST);
                let mut bytes = head.as_bytes().to_vec();
                loop {
                    let end = now();
                    (next..end).for_each(|number| bytes.extend(frame(number)));
                    next = next.max(end);
                    if stream.write_all(&std::mem::take(&mut bytes)).await.is_err() {
                        return;
                    }
                    sleep(Duration::from_millis(100)).await;
                }
            });
        }
    });
    (url, task)
}

/// Starts a server that labels the current value of `body` as audio in every response.
async fn document_server(body: watch::Receiver<String>) -> (String, AbortOnDropHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}/listen.mp3", listener.local_addr().expect("it is bound"));
    let task = tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            head_of(&mut stream).await;
            let response = format!("HTTP/1.0 200 OK\r\nContent-Type: audio/mpeg\r\n\r\n{}", body.value());
            let _sent = stream.write_all(response.as_bytes()).await;
        }
    });
    (url, AbortOnDropHandle::new(task))
}

fn relay_of(urls: &[&String], on_demand: bool) -> MountSettings {
    let urls = urls.iter().map(|url| (*url).clone()).collect();
    MountSettings { relay: Some(RelaySettings { urls, on_demand, allow_private: true }), ..Default::default() }
}

/// Reads `count` frames from a listener's stream, and returns their numbers.
async fn numbers(stream: &mut TcpStream, count: usize) -> Vec<u32> {
    let mut frames = vec![0; FRAME_BYTES * count];
    timeout(TIMEOUT, stream.read_exact(&mut frames)).await.expect("sound comes").expect("the listener is kept");
    frames.chunks(FRAME_BYTES).map(|frame| u32::from_be_bytes(frame[4..8].try_into().expect("four bytes"))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_loses_no_frame_when_its_upstream_or_its_node_stops() {
    let mut cluster = Cluster::start(3).await;
    let began = Instant::now();
    let ((first, dies), (second, _lives)) = (server(began).await, server(began).await);
    create(cluster.context(0), "/live", relay_of(&[&first, &second], false)).await;
    let puller = eventually("one node fetches it", async || {
        let claim = cluster.context(0).raft.catalog().origins.values().next().cloned()?;
        (0..3).find(|index| cluster.context(*index).raft.node_id() == claim.origin.node)
    });
    let puller = puller.await;
    let (mut stream, head) = listener(cluster.context((puller + 1) % 3), "/live", "").await;
    assert!(head.contains("icy-name: Elsewhere\r\n"), "{head}");
    let mut heard = numbers(&mut stream, 100).await;
    dies.abort();
    heard.extend(numbers(&mut stream, 250).await);
    cluster.stop(puller).await;
    heard.extend(numbers(&mut stream, 250).await);
    let expected: Vec<_> = (heard[0]..).take(heard.len()).collect();
    assert!(heard == expected, "each frame once, in order: {heard:?}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fallback_plays_and_status_gives_the_reason_until_the_url_leads_to_audio() {
    let cluster = Cluster::start(1).await;
    let (context, (live, _server)) = (cluster.context(0), server(Instant::now()).await);
    let (body, document) = watch::channel("<html>Off air</html>".to_owned());
    let (url, _document_server) = document_server(document).await;
    create(context, "/backup", relay_of(&[&live], false)).await;
    let (fallback, title) = (vec!["/backup".into()], Some("Ours".into()));
    create(context, "/live", MountSettings { fallback, title, ..relay_of(&[&url], false) }).await;
    let plays = async |kind: &str, detail: &str| {
        let mounts = admin(context).await.status(StatusRequest {}).await.unwrap().into_inner().mounts;
        let playing = mounts.into_iter().find(|mount| mount.name == "/live")?.playing?;
        (playing.kind == kind && playing.detail.contains(detail)).then_some(playing)
    };
    eventually("the fallback plays", async || plays("fallback", "expected audio but got a web page").await).await;
    let (mut stream, head) = listener(context, "/live", "").await;
    assert!(head.contains("icy-name: Ours\r\n"), "{head}");
    body.send_replace(format!("<ASX version=\"3.0\"><Entry><Ref HREF=\"{live}\"/></Entry></ASX>"));
    let playing = eventually("the relay plays", async || plays("relay", "").await).await;
    assert!(!playing.impaired && playing.detail.is_empty(), "{playing:?}");
    numbers(&mut stream, 20).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_demand_relay_starts_for_the_first_listener() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (url, _lives) = server(Instant::now()).await;
    create(context, "/live", relay_of(&[&url], true)).await;
    sleep(Duration::from_secs(1)).await;
    assert!(context.raft.catalog().origins.is_empty(), "nobody listens");
    let (mut stream, head) = listener(context, "/live", "").await;
    assert!(head.starts_with("HTTP/1.0 200 OK\r\n"), "{head}");
    numbers(&mut stream, 20).await;
    let refused = CreateMountRequest {
        name: "/inner".into(),
        settings: Some(MountSettings {
            relay: Some(RelaySettings { urls: vec![url], ..Default::default() }),
            ..Default::default()
        }),
        ..Default::default()
    };
    let refused = admin(context).await.create_mount(refused).await.unwrap_err();
    assert!(refused.message().contains("allow private addresses"), "{refused}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relays_secrets_are_never_shown_and_survive_an_edit_with_the_shown_url() {
    let cluster = Cluster::start(1).await;
    let (context, (plain, _lives)) = (cluster.context(0), server(Instant::now()).await);
    let url = plain.replace("://", "://anna:SECRET@") + "?token=SECRET#SECRET";
    create(context, "/live", relay_of(&[&url], false)).await;
    let claim = eventually("it is fetched", async || context.raft.catalog().origins.values().next().cloned()).await;
    let (mut admin, port) = (admin(context).await, &context.config.client_urls[0]);
    let mount = admin.get_mount(GetMountRequest { name: "/live".into() }).await.unwrap().into_inner();
    let shown = mount.settings.clone().unwrap().relay.unwrap().urls.remove(0);
    assert_eq!(shown, plain.replace("://", "://…@") + "?…");

    let edit = |url: &String| EditMountRequest {
        name: "/live".into(),
        settings: Some(relay_of(&[url], true)),
        ..Default::default()
    };
    admin.edit_mount(edit(&shown)).await.unwrap();
    let mut ops = OpsClient::connect(port.clone()).await.unwrap();
    let wanted = WantedMount { name: "/live".into(), settings: Some(relay_of(&[&shown], false)), ..Default::default() };
    let apply = ApplyMountsRequest { mounts: vec![wanted], known_settings: vec!["relay".into()], ..Default::default() };
    assert_eq!(ops.apply_mounts(apply).await.unwrap().into_inner().changes.len(), 1);
    let unknown = admin.edit_mount(edit(&shown.replace("/live", "/other"))).await.unwrap_err();
    assert!(unknown.message().contains("give the complete URL"), "{unknown}");
    let malformed = admin.edit_mount(edit(&url.replace("http", "ftp"))).await.unwrap_err();
    let stored = context.raft.catalog().mounts.values().next().unwrap().relay.clone().unwrap();
    assert_eq!(stored.urls, [url]);

    let status = admin.status(StatusRequest {}).await.unwrap();
    let audit = PeopleClient::connect(port.clone()).await.unwrap().audit(AuditRequest { limit: 0 }).await.unwrap();
    let page = round_trip(context, "GET /status.json HTTP/1.0\r\n\r\n").await;
    let all = format!("{mount:?} {claim:?} {malformed:?} {status:?} {audit:?} {page}");
    assert!(!all.contains("SECRET") && !all.contains("anna"), "{all}");
    cluster.shutdown().await;
}
