//! Encoders that worked with Icecast: SHOUTcast sources, malformed request heads and logins without a user name. Where
//! Icecast supports a case, the test also sends the same bytes to a real Icecast.

use std::{net::TcpListener, process::Stdio};

use autoradio_machine::MountName;
use autoradio_proto::admin::{CreateDjRequest, DjInfo, StatusRequest};
use tokio::process::{Child, Command};

use super::{widgets::Icecast, *};
use crate::support::free_port_pair;

const ACCEPTED: &str = "OK2\r\nicy-caps:11\r\n\r\n";
const LOOP_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/demo/src/assets/loop.mp3");

fn spawn(command: &mut Command) -> Child {
    command.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn().expect("the program starts")
}

fn source_addr(titles: SocketAddr) -> SocketAddr {
    SocketAddr::new(titles.ip(), titles.port() + 1)
}

async fn get(address: SocketAddr, target: &str) -> String {
    read_to(&mut connect(address, &format!("GET {target} HTTP/1.0\r\n\r\n")).await, "the end").await
}

async fn wait_for_status(address: SocketAddr, text: &str) {
    eventually(text, async || get(address, "/status-json.xsl").await.contains(text).then_some(())).await;
}

/// Sends audio, and returns the response head of a listener that has received it.
async fn play(source: &mut TcpStream, address: SocketAddr, mount: &str) -> String {
    source.write_all(&mp3("mark;").repeat(60)).await.expect("the audio is sent");
    let (mut stream, head) = wait_for_stream(address, mount, "").await;
    source.write_all(&mp3("mark;").repeat(20)).await.expect("the audio is sent");
    assert!(read_to(&mut stream, "mark;").await.ends_with("mark;"), "{mount} at {address}");
    head.replace(": ", ":")
}

/// Creates a DJ of `/live`, and returns the password.
async fn create_dj(context: &Context, dj: DjInfo) -> String {
    let request = CreateDjRequest { mount: "/live".into(), dj: Some(dj), ..Default::default() };
    admin(context).await.create_dj(request).await.expect("the DJ is created").into_inner().password
}

fn shoutcast(titles: SocketAddr) -> MountSettings {
    let port = source_addr(titles).port();
    MountSettings { shoutcast: Some(true), shoutcast_port: Some(port.into()), ..MountSettings::default() }
}

async fn shoutcast_source(titles: SocketAddr, password: &str, end: &str) -> TcpStream {
    let mut stream = connect(source_addr(titles), &format!("{password}{end}")).await;
    assert_eq!(head_of(&mut stream).await, ACCEPTED, "at {titles}");
    let headers = format!("icy-name:Night{end}icy-genre:Jazz{end}icy-br:128{end}{end}");
    stream.write_all(headers.as_bytes()).await.expect("the headers are sent");
    stream
}

async fn wait_for_dj(context: &Context, mount: &str, dj: &str) {
    let name = MountName::parse(mount).expect("it is a name");
    let is_on_air = async || context.raft.catalog().origins.get(&name).filter(|it| it.origin.dj == dj).map(drop);
    eventually(&format!("{dj:?} is on air on {mount}"), is_on_air).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shoutcast_source_and_its_titles_work_as_in_icecast() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let (cluster, titles) = (Cluster::start(1).await, free_port_pair());
    let password = create(cluster.context(0), "/live", shoutcast(titles)).await.password();
    let icecast = Icecast::with_shoutcast(&password, "").await;
    for address in [icecast.address, titles] {
        wait_until_open(address).await;
        wait_until_open(source_addr(address)).await;
        for wrong in ["!POKE\nicy-name:libshout server poke request\n\n", "wrong\r\n"] {
            assert!(!read_to(&mut connect(source_addr(address), wrong).await, "\n").await.contains("OK"));
        }
        let mut source = shoutcast_source(address, &password, "\n").await;
        let head = play(&mut source, address, "/live").await;
        for line in ["Content-Type:audio/mpeg", "icy-name:Night", "icy-genre:Jazz", "icy-br:128"] {
            assert!(head.contains(line), "{line} in {head}");
        }
        assert!(get(address, "/admin.cgi?pass=wrong&mode=updinfo&song=No").await.contains(" 401 "));
        get(address, &format!("/admin.cgi?pass={password}&mode=updinfo&song=First%20song")).await;
        source.write_all(&mp3("").repeat(20)).await.unwrap();
        wait_for_status(address, "First song").await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn libshout_sends_by_shoutcast_and_its_placeholder_yields_to_the_mounts_name() {
    if !autoradio_skip::require_program("icecast2") || !autoradio_skip::require_program("gst-launch-1.0") {
        return;
    }
    let (cluster, titles) = (Cluster::start(1).await, free_port_pair());
    let settings = MountSettings { title: Some("Station".into()), ..shoutcast(titles) };
    let password = create(cluster.context(0), "/live", settings).await.password();
    let mount = "<mount><mount-name>/live</mount-name><stream-name>Station</stream-name></mount>";
    let icecast = Icecast::with_shoutcast(&password, mount).await;
    let mut encoders = Vec::new();
    for address in [icecast.address, titles] {
        wait_until_open(source_addr(address)).await;
        let sink = format!("shout2send protocol=icy ip=127.0.0.1 port={} password={password}", address.port());
        let input = ["multifilesrc", &format!("location={LOOP_PATH}"), "loop=true", "!", "mpegaudioparse", "!"];
        encoders.push(spawn(Command::new("gst-launch-1.0").args(input).args(sink.split(' '))));
        wait_for_status(address, "audio/mpeg").await;
        wait_for_status(address, r#""server_name":"Station""#).await;
    }
    edit(cluster.context(0), "/live", MountSettings { genre: Some("Edited".into()), ..Default::default() }).await;
    let (_, head) = listener(cluster.context(0), "/live", "").await;
    assert!(head.contains("icy-name: Station\r\n") && head.contains("icy-genre: Edited\r\n"), "{head}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mounts_share_a_shoutcast_port_that_opens_when_it_is_free_and_closes_when_unused() {
    let (cluster, titles) = (Cluster::start(1).await, free_port_pair());
    let (context, busy) = (cluster.context(0), TcpListener::bind(source_addr(titles)).unwrap());
    let own = create(context, "/live", shoutcast(titles)).await.password();
    let second = create(context, "/second", MountSettings { sid: Some(2), ..shoutcast(titles) }).await.password();
    let anna = create_dj(context, DjInfo { name: "anna".into(), priority: 10, ..DjInfo::default() }).await;
    eventually("the status names the busy port", async || {
        let status = admin(context).await.status(StatusRequest::default()).await.ok()?.into_inner();
        status.problems.concat().contains(&source_addr(titles).port().to_string()).then_some(())
    })
    .await;
    drop(busy);
    wait_until_open(source_addr(titles)).await;
    let mut other_sid = connect(source_addr(titles), &format!("{own}:#2\r\n")).await;
    assert_eq!(read_to(&mut other_sid, "\n").await, "invalid password\r\n");
    let mut sources = Vec::new();
    for (password, mount, dj) in
        [(format!("{second}:#2"), "/second", ""), (own.clone(), "/live", ""), (format!("anna:{anna}"), "/live", "anna")]
    {
        let mut source = shoutcast_source(titles, &password, "\r\n").await;
        play(&mut source, titles, mount).await;
        wait_for_dj(context, mount, dj).await;
        sources.push(source);
    }
    for (address, password, song) in [
        (titles, second, "Two"),
        (source_addr(titles), format!("anna,{anna}"), "Named"),
        (titles, anna, "Live"),
        (titles, own, "Standby"),
    ] {
        let response = get(address, &format!("/admin.cgi?mode=updinfo&pass={password}&song={song}")).await;
        assert!(response.contains("successful"), "{response}");
    }
    for (mount, index, song) in [("/second", 0, "Two"), ("/live", 2, "Live")] {
        sources[index].write_all(&mp3("").repeat(20)).await.unwrap();
        let has_title = async || get(titles, &format!("/currentsong?mount={mount}")).await.contains(song).then_some(());
        eventually(song, has_title).await;
    }
    for mount in ["/live", "/second"] {
        edit(context, mount, MountSettings { shoutcast: Some(false), ..Default::default() }).await;
    }
    eventually("the port is closed", async || TcpStream::connect(source_addr(titles)).await.err()).await;
    play(&mut sources[0], http_addr(context), "/second").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_heads_that_icecast_accepts_are_accepted() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let cluster = Cluster::start(1).await;
    let icecast = Icecast::with_shoutcast("hackme", "").await;
    let cases = [
        ("PUT", "HTTP/1.1", "Content-Length: -1"),
        ("PUT", "HTTP/1.1", "Content-Length: 1000"),
        ("PUT", "HTTP/1.1", "Content-Length: 5\r\nContent-Length: none"),
        ("PUT", "HTTP/1.1", "Transfer-Encoding: identity"),
        ("PUT", "HTTP/1.0", "Transfer-Encoding: chunked\r\nContent-Length: 0"),
        ("PUT", "HTTP/1.1", "Host: a\r\nHost: b\r\nUser-Agent : x\r\n: y"),
        ("SOURCE", "HTTP/1.0", "ice-description: one\ntwo"),
        ("SOURCE", "HTTP/1.0", "ice-description: one\r\n two"),
        ("SOURCE", "HTTP/1.0", "ice-description: one\n\ntwo"),
        ("source", "ICE/1.1", "ice-description: one\rtwo"),
    ];
    let plays = cases.into_iter().enumerate().map(async |(index, (method, version, headers))| {
        let (context, mount) = (cluster.context(0), format!("/{index}"));
        let password = create(context, &mount, MountSettings::default()).await.password();
        for (address, password) in [(icecast.address, "hackme"), (http_addr(context), &password)] {
            let login = basic_authorization("source", password);
            let request = format!(
                "{method} {mount} {version}\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n{headers}\r\n\r\n"
            );
            let mut source = connect(address, &request).await;
            assert!(head_of(&mut source).await.starts_with("HTTP/1.0 200 OK\r\n"), "{headers:?} at {address}");
            let head = play(&mut source, address, &mount).await;
            assert_eq!(head.contains("icy-description:one\r\n"), headers.starts_with("ice-description"), "{head}");
        }
    });
    futures_util::future::join_all(plays).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_is_read_after_an_ambiguous_head() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    create(context, "/live", MountSettings::default()).await;
    for target in
        ["PUT /live", "GET /admin/metadata?mode=updinfo&mount=/live", "GET /admin.cgi?xmode=updinfo", "GET /live.m3u"]
    {
        for header in ["Content-Length: -1", "Transfer-Encoding: identity", "Content-Length : 25"] {
            let request = format!("{target} HTTP/1.1\r\nHost: a\r\n{header}\r\n\r\nGET /healthz HTTP/1.1\r\n\r\n");
            let response = read_to(&mut send(context, &request).await, "the end").await;
            let status_lines: Vec<_> = response.lines().filter(|line| line.starts_with("HTTP/1.")).collect();
            assert!(status_lines.len() == 1 && !status_lines[0].contains(" 200 "), "{request}\n{response}");
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_logs_in_with_the_name_in_the_password() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    create(context, "/live", MountSettings::default()).await;
    let mut sources = Vec::new();
    for (priority, name, separator) in [(1, "anna", ':'), (2, "ben", ',')] {
        let password = create_dj(context, DjInfo { name: name.into(), priority, ..DjInfo::default() }).await;
        let login = MountLogin { login: basic_authorization("source", format!("{name}{separator}{password}")) };
        let mut sender = sending(context, &login, "/live", &mp3("").repeat(60)).await;
        wait_for_dj(context, "/live", name).await;
        get_as(context, &login, &format!("/admin/metadata?mode=updinfo&mount=/live&song=By+{name}")).await;
        sender.write_all(&mp3("").repeat(20)).await.unwrap();
        wait_for_status(http_addr(context), &format!("By {name}")).await;
        sources.push(sender);
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_sources_are_in_another_nodes_status_and_on_no_public_page() {
    // Both nodes open the SHOUTcast port, so they need different addresses.
    let own_ip = |index, config: &mut autoradio_node::config::Config| {
        config.http_listen[0].set_ip([127, 0, 0, if index == 0 { 1 } else { 2 }].into());
        config.icecast_listen.set_ip(config.http_listen[0].ip());
    };
    let (cluster, titles) = (Cluster::start_with(2, own_ip).await, free_port_pair());
    let (context, other) = (cluster.context(0), cluster.context(1));
    create(context, "/live", shoutcast(titles)).await;
    let early = DjInfo { name: "OKAN".into(), from_ms: Some(4_102_444_800_000), ..DjInfo::default() };
    let password = create_dj(context, early).await;
    let put = async |path: &str, user: &str, password: &str| {
        let login = basic_authorization(user, password);
        round_trip(context, &format!("PUT {path} HTTP/1.1\r\nAuthorization: {login}\r\n\r\n")).await
    };
    let told = put("/live", "OKAN", &password).await;
    assert!(told.contains(" 403 Outside your time slot") && told.contains("from 2100-01-01 00:00:00 UTC"), "{told}");
    for _ in 0..3 {
        let wrong = put("/live", "OKAN", "s3cret").await;
        assert!(wrong.contains(" 401 ") && !wrong.contains("slot"), "{wrong}");
    }
    put("/typo", "s3cret", "s3cret").await;
    put("/source:s3cret@host/a b", "source", "s3cret").await;
    round_trip(context, "SOURCE s3cret /old\r\n\r\n").await;
    wait_until_open(source_addr(titles)).await;
    let told = read_to(&mut connect(source_addr(titles), &format!("OKAN:{password}\n")).await, "\n").await;
    assert!(told.contains("time slot") && !told.contains("OK"), "{told}");
    let expected = [
        ("/live", "(2 times, last ", "OKAN may send from 2100-01-01"),
        ("/live", "(3 times, last ", "wrong user name or password"),
        ("/typo", "", "no such mount"),
        ("an invalid path", "", "cannot be the name of a mount"),
        ("/old", "", "request line"),
    ];
    let status = eventually("the other node lists all rejections", async || {
        let status = admin(other).await.status(StatusRequest::default()).await.ok()?.into_inner();
        let is_listed =
            |parts: [&str; 3]| status.rejected_sources.iter().any(|line| parts.iter().all(|it| line.contains(it)));
        expected.into_iter().all(|parts| is_listed(parts.into())).then(|| status.rejected_sources.concat())
    })
    .await;
    assert!(!status.contains("s3cret") && !status.contains(&password), "{status}");
    for page in ["/", "/status.json", "/status-json.xsl", "/metrics"] {
        let text = get(http_addr(other), page).await;
        assert!(text.contains(" 200 ") && !text.contains("OKAN") && !text.contains("/typo"), "{text}");
    }
    cluster.shutdown().await;
}
