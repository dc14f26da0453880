//! Tests the extra ports. Also tests sources and access rules with a real local Icecast.

use std::fs;

use autoradio_icecast::rules::config_marker;
use autoradio_node::config::ProgramMode;
use autoradio_placement::status::{health::health, rejected_sources};
use autoradio_proto::admin::{AddBansRequest, BanInfo, SetSettingRequest};
use tokio::{
    net::{TcpListener, TcpSocket},
    task::JoinSet,
};

use super::*;
use crate::support::free_addr;

pub(super) async fn set_extra_ports(context: &Context, ports: &str) -> Result<(), tonic::Status> {
    let request = SetSettingRequest { name: "extra-http-ports".into(), value: ports.into() };
    admin(context).await.set_setting(request).await.map(drop)
}

/// Sends a request from a loopback address. Returns the connection and the response head.
async fn request_from(ip: [u8; 4], to: SocketAddr, line: &str, headers: &str) -> Option<(TcpStream, String)> {
    let socket = TcpSocket::new_v4().expect("a socket can be created");
    socket.bind((ip, 0).into()).expect("the address is on loopback");
    let mut stream = socket.connect(to).await.ok()?;
    stream.write_all(format!("{line} HTTP/1.0\r\n{headers}\r\n").as_bytes()).await.ok()?;
    let head = head_of(&mut stream).await;
    Some((stream, head))
}

/// Repeats a request until the response has this status.
async fn until_status(status: u16, to: SocketAddr, line: &str, headers: &str) -> (TcpStream, String) {
    eventually(&format!("{line} gets {status}"), async || {
        let response = request_from([127, 0, 0, 1], to, line, headers).await;
        response.filter(|(_, head)| head.get(9..12) == Some(&status.to_string()))
    })
    .await
}

async fn page(to: SocketAddr, target: &str) -> String {
    let (mut stream, _) = until_status(200, to, &format!("GET {target}"), "").await;
    read_to(&mut stream, "\0").await
}

async fn until_closed(mut stream: TcpStream) {
    let _closed_or_reset = timeout(TIMEOUT, stream.read_to_end(&mut Vec::new())).await.expect("the connection ends");
}

fn source_headers(login: &str) -> String {
    format!("Authorization: {login}\r\nContent-Type: audio/mpeg\r\nice-name: no name\r\n")
}

/// Connects an encoder at the first attempt, and sends MP3 in real time until `tasks` is dropped.
async fn start_encoder(tasks: &mut JoinSet<()>, to: SocketAddr, mount: &str, login: &MountLogin) {
    let response = request_from([127, 0, 0, 1], to, &format!("SOURCE {mount}"), &source_headers(&login.login)).await;
    let (stream, head) = response.expect("the port is open");
    assert!(head.starts_with("HTTP/1.0 200"), "{head}");
    tasks.spawn(keep_sending(stream, mp3("audio").repeat(4), 104));
}

async fn hear(stream: &mut TcpStream, text: &str) {
    assert!(read_to(stream, text).await.ends_with(text), "the stream ended before {text}");
}

async fn until_icecast_is(context: &Context, state: &str) {
    eventually(state, async || (context.http.icecast_state.get().to_string() == state).then_some(())).await;
}

/// Runs `steps` while Icecast keeps its configuration, and then waits until it has loaded the new one.
///
/// Icecast 2.4 can hang if it reloads while it authenticates an encoder or rejects a listener. The node restarts it
/// then, but that disconnects the test's clients.
async fn before_reload<T>(context: &Context, steps: impl AsyncFnOnce() -> T) -> T {
    let file = context.config.data_dir.join("icecast/icecast.xml");
    // A folder in place of the temporary file keeps the node from writing the configuration.
    let obstacle = file.with_extension("xml.tmp");
    eventually("no configuration is being written", async || fs::create_dir(&obstacle).ok()).await;
    let result = steps().await;
    fs::remove_dir(obstacle).expect("the folder is removed");
    // A new mount makes the node write the configuration at once.
    let mount = format!("/reload-{}.mp3", context.raft.catalog().revision);
    create(context, &mount, MountSettings::default()).await;
    eventually("Icecast has reloaded", async || {
        let config = fs::read_to_string(&file).ok().filter(|config| config.contains(&mount))?;
        page(context.config.icecast_listen, "/status-json.xsl").await.contains(config_marker(&config)?).then_some(())
    })
    .await;
    result
}

/// One node with a running Icecast, or `None` if the test must be skipped.
async fn node_with_icecast() -> Option<Cluster> {
    autoradio_skip::require_program("icecast2").then_some(())?;
    let cluster = Cluster::start_with(1, |_, config| config.icecast = ProgramMode::Auto).await;
    until_icecast_is(cluster.context(0), "running").await;
    Some(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_extra_port_is_reported_then_opened_and_closed() {
    let cluster = Cluster::start(1).await;
    let (context, extra, mut encoders) = (cluster.context(0), free_addr(), JoinSet::new());
    for (own, reason) in [(http_addr(context), "for HTTP"), (context.config.peer_listen[0], "between nodes")] {
        let error = set_extra_ports(context, &own.port().to_string()).await.unwrap_err();
        assert!(error.message().contains(reason), "{error}");
    }
    let old_server = TcpListener::bind(extra).await.unwrap();
    set_extra_ports(context, &extra.port().to_string()).await.unwrap();
    let is_reported = || health(&context.view.now()).problems.concat().contains(&format!("cannot listen on {extra}"));
    eventually("the busy port is reported", async || is_reported().then_some(())).await;
    drop(old_server);
    eventually("the problem is cleared", async || (!is_reported()).then_some(())).await;

    let login = create(context, "/live", MountSettings::default()).await;
    start_encoder(&mut encoders, extra, "/live", &login).await;
    let (mut listener, _) = until_status(200, extra, "GET /live", "Icy-MetaData: 1\r\n").await;
    let url = format!("http://{extra}/live");
    eventually("the playlist keeps the port", async || page(extra, "/live.m3u").await.contains(&url).then_some(()))
        .await;
    assert!(!page(http_addr(context), "/live.m3u").await.contains(&url));

    set_extra_ports(context, "").await.unwrap();
    eventually("the port is closed", async || TcpStream::connect(extra).await.err()).await;
    let title = "GET /admin/metadata?mode=updinfo&mount=/live&song=Later";
    until_status(200, http_addr(context), title, &source_headers(&login.login)).await;
    hear(&mut listener, "StreamTitle='Later'").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn icecast_accepts_sources_until_it_gives_up_its_port() {
    let Some(cluster) = node_with_icecast().await else { return };
    let (context, mut encoders) = (cluster.context(0), JoinSet::new());
    let icecast = context.config.icecast_listen;
    let login = before_reload(context, async || {
        // Only the first mounts get their own authentication thread in Icecast. Create ten mounts first, so that the mount
        // under test does not get one.
        for number in 0..10 {
            create(context, &format!("/{number}"), MountSettings::default()).await;
        }
        let login = create(context, "/live", MountSettings { title: Some("Radio".into()), ..Default::default() }).await;
        start_encoder(&mut encoders, icecast, "/live", &login).await;
        login
    })
    .await;
    until_status(200, http_addr(context), "GET /live", "").await;
    let (mut listener, head) = until_status(200, icecast, "GET /live", "Icy-MetaData: 1\r\n").await;
    assert!(head.contains("Server: Icecast") && head.contains("icy-name:Radio\r\n"), "{head}");
    let title = "GET /admin/metadata?mode=updinfo&mount=/live&song=A%26B";
    until_status(200, icecast, title, &source_headers(&login.login)).await;
    hear(&mut listener, "StreamTitle='A&B'").await;
    // Icecast updates its statistics in another thread, so they can lag behind the stream.
    let source = eventually("Icecast's status has the title", async || {
        let status = page(icecast, "/status-json.xsl?mount=/live").await;
        let source = serde_json::from_str::<serde_json::Value>(&status).unwrap()["icestats"]["source"].take();
        (source["title"] == "A&B").then_some(source)
    })
    .await;
    assert_eq!(source["listenurl"], format!("http://n0:{}/live", icecast.port()), "{source}");

    let wrong = "Basic c291cmNlOndyb25n";
    for (path, login, reason) in
        [("/0", wrong, "password"), ("/live", &login.login, "source"), ("/a/b", wrong, "mount")]
    {
        until_status(401, icecast, &format!("SOURCE {path}"), &source_headers(login)).await;
        let is_it = |sentence: &String| sentence.contains(path) && sentence.contains(reason);
        let is_shown = async || rejected_sources::sentences(&context.view.now()).iter().any(is_it).then_some(());
        eventually(&format!("the rejection at {path} is shown"), is_shown).await;
    }

    set_extra_ports(context, &icecast.port().to_string()).await.unwrap();
    until_closed(listener).await;
    until_status(200, icecast, "GET /status.json", "").await;
    until_icecast_is(context, "off").await;
    set_extra_ports(context, "").await.unwrap();
    until_icecast_is(context, "running").await;
    before_reload(context, async || {
        let login = create(context, "/later", MountSettings::default()).await;
        start_encoder(&mut encoders, icecast, "/later", &login).await;
    })
    .await;
    assert!(until_status(200, icecast, "GET /later", "").await.1.contains("Server: Icecast"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn icecast_enforces_bans_and_does_not_offer_protected_mounts() {
    let Some(cluster) = node_with_icecast().await else { return };
    let (context, mut encoders) = (cluster.context(0), JoinSet::new());
    let icecast = context.config.icecast_listen;
    let private = MountSettings { private: Some(true), ..Default::default() };
    let hidden = MountSettings { hidden: Some(true), ..Default::default() };
    let is_rejected = async |ip, path: &str, headers: &str| {
        !request_from(ip, icecast, &format!("GET {path}"), headers).await.unwrap().1.contains(" 200 ")
    };
    let assert_private = async || {
        for path in ["/members", "/%6Dembers?a", "/_stream/members", "/_stream/_stream/members"] {
            assert!(is_rejected([127, 0, 0, 1], path, "").await, "{path}");
        }
    };
    let mounts = [("/live", MountSettings::default()), ("/hidden", hidden), ("/members", private.clone())];
    before_reload(context, async || {
        for (mount, settings) in mounts {
            let login = create(context, mount, settings).await;
            start_encoder(&mut encoders, icecast, mount, &login).await;
        }
        assert_private().await;
    })
    .await;
    let is_on_air = || context.raft.catalog().origins.keys().any(|name| name.as_str() == "/members");
    eventually("the private mount is on air", async || is_on_air().then_some(())).await;
    assert_private().await;
    let (mut allowed, _) = until_status(200, icecast, "GET /live", "").await;
    let (by_agent, _) = until_status(200, icecast, "GET /hidden", "User-Agent: A Ripper\r\n").await;
    let (by_network, head) = request_from([127, 0, 9, 9], icecast, "GET /live", "").await.unwrap();
    assert!(head.contains(" 200 "), "{head}");
    for target in ["/status.xsl", "/status-json.xsl"] {
        let with_live = async || Some(page(icecast, target).await).filter(|text| text.contains("/live"));
        let text = eventually("the page shows the public mount", with_live).await;
        assert!(!text.contains("/hidden") && !text.contains("/members"), "{text}");
    }

    let bans = vec![
        BanInfo { network: "127.0.9.0/24".into(), ..Default::default() },
        BanInfo { user_agent: "ripper".into(), ..Default::default() },
    ];
    admin(context).await.add_bans(AddBansRequest { bans, replace: false }).await.unwrap();
    tokio::join!(until_closed(by_agent), until_closed(by_network));
    until_status(401, icecast, "GET /live", "User-Agent: A Ripper\r\n").await;
    assert!(is_rejected([127, 0, 9, 1], "/_stream/live", "").await);
    assert!(!is_rejected([127, 0, 8, 1], "/live", "").await);
    assert!(is_rejected([127, 0, 0, 1], "/members", "").await);
    // Check that the listener that is not banned still receives new audio, beyond what its socket has buffered.
    let buffered = allowed.peek(&mut vec![0; 1 << 20]).await.unwrap();
    timeout(TIMEOUT, allowed.read_exact(&mut vec![0; buffered + 1])).await.unwrap().unwrap();

    edit(context, "/live", private).await;
    until_closed(allowed).await;
    until_status(404, icecast, "GET /live", "").await;
    assert!(encoders.try_join_next().is_none(), "the encoders stay connected");
    cluster.shutdown().await;
}
