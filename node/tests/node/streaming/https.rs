//! HTTPS with a certificate from files.

use std::sync::Arc;

use autoradio_cluster::tls::{TlsFiles, provider};
use autoradio_machine::Setting;
use autoradio_placement::status::health::health;
use bytes::Bytes;
use hyper::Request;
use rustls::{
    ClientConfig, HandshakeKind, RootCertStore,
    pki_types::CertificateDer,
    version::{TLS12, TLS13},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    sender::{Studio, frames, read_numbers, wait_for_frames},
    *,
};
use crate::support::free_addr;

/// One node that serves HTTPS.
struct Station {
    cluster: Cluster,
    files: TlsFiles,
    trusted: CertificateDer<'static>,
    _dir: tempfile::TempDir,
}

fn renew(files: &TlsFiles) -> CertificateDer<'static> {
    let made = rcgen::generate_simple_self_signed(["radio.test", "*.radio.test", "127.0.0.1"].map(String::from))
        .expect("they are names");
    std::fs::write(&files.cert, made.cert.pem()).expect("the folder is there");
    std::fs::write(&files.key, made.signing_key.serialize_pem()).expect("the folder is there");
    made.cert.der().clone()
}

impl Station {
    async fn start() -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        let files = TlsFiles { cert: dir.path().join("cert"), key: dir.path().join("key"), trusted_ca: None };
        let trusted = renew(&files);
        let cluster = Cluster::start_with(1, |_, config| {
            (config.https.listen, config.https.files) = (vec![free_addr()], Some(files.clone()));
            config.peer_urls = vec![format!("https://{}", config.peer_listen[0])];
            config.client_tls.listen = vec![free_addr()];
            config.given.extend([(Setting::Domain, "radio.test".into()), (Setting::Hsts, "1d".into())]);
        });
        Self { cluster: cluster.await, files, trusted, _dir: dir }
    }

    fn context(&self) -> &Context {
        self.cluster.context(0)
    }

    async fn connect_to(&self, address: SocketAddr, protocol: &str) -> TlsStream<TcpStream> {
        let mut roots = RootCertStore::empty();
        roots.add(self.trusted.clone()).expect("it is a certificate");
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let mut config = builder.expect("ring has them").with_root_certificates(roots).with_no_client_auth();
        config.alpn_protocols = vec![protocol.into()];
        let connector = TlsConnector::from(Arc::new(config));
        eventually("the certificate is shown", async || {
            connector.connect("radio.test".try_into().ok()?, TcpStream::connect(address).await.ok()?).await.ok()
        })
        .await
    }

    async fn connect(&self, protocol: &str) -> TlsStream<TcpStream> {
        self.connect_to(self.context().config.https.listen[0], protocol).await
    }

    async fn get(&self, path: &str) -> TlsStream<TcpStream> {
        let mut stream = self.connect("http/1.1").await;
        stream
            .write_all(format!("GET {path} HTTP/1.1\r\nHost: radio.test\r\n\r\n").as_bytes())
            .await
            .expect("it is taken");
        stream
    }
}

/// Reads the rest of the stream, which must end with a `close_notify`.
async fn rest(mut stream: TlsStream<TcpStream>) -> String {
    let mut text = String::new();
    timeout(TIMEOUT, stream.read_to_string(&mut text)).await.expect("an end").expect("in order");
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_reload_keeps_listeners_and_bad_files_are_reported() {
    let mut station = Station::start().await;
    std::fs::write(&station.files.key, "nothing").unwrap();
    let is_reported = || {
        health(&station.context().view.now()).problems.concat().contains("cannot load the newest certificate for HTTPS")
    };
    eventually("status tells", async || is_reported().then_some(())).await;
    let (_, mut sender) = start_live(station.context(), b"first;").await;
    let mut listener = station.get("/live").await;
    listener.read_u8().await.unwrap();
    station.trusted = renew(&station.files);
    station.connect("http/1.0").await;
    sender.write_all(b"second;").await.unwrap();
    drop(sender);
    assert!(rest(listener).await.ends_with("\r\n\r\nfirst;second;"));
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn extra_port_serves_both_http_and_https() {
    let (station, extra) = (Station::start().await, free_addr());
    create(station.context(), "/live", MountSettings::default()).await;
    super::ports::set_extra_ports(station.context(), &extra.port().to_string()).await.unwrap();
    let (request, url) = ("GET /live.m3u HTTP/1.0\r\n\r\n", format!("://n0.radio.test:{}/live", extra.port()));
    eventually("the playlist keeps the scheme and the port", async || {
        let mut stream = station.connect_to(extra, "http/1.1").await;
        stream.write_all(request.as_bytes()).await.unwrap();
        rest(stream).await.contains(&format!("https{url}")).then_some(())
    })
    .await;
    let mut plain = connect(extra, request).await;
    assert!(read_to(&mut plain, &url).await.ends_with(&format!("http{url}")));
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn https_urls_and_hsts_are_only_sent_over_https() {
    let station = Station::start().await;
    let context = station.context();
    create(context, "/live", MountSettings::default()).await;
    let url = format!("https://n0.radio.test:{}/live", context.config.https.listen[0].port());
    eventually("it is named", async || rest(station.get("/live.m3u").await).await.contains(&url).then_some(())).await;
    assert!(rest(station.get("/").await).await.contains("strict-transport-security: max-age=86400\r\n"));
    assert!(!round_trip(context, "GET /live.m3u HTTP/1.0\r\n\r\n").await.contains("https:"));
    assert!(!round_trip(context, "GET / HTTP/1.0\r\n\r\n").await.contains("strict-transport-security"));
    station.connect_to(context.config.client_tls.listen[0], "h2").await;
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn http2_connection_carries_source_and_listeners_and_a_restart_ends_them_cleanly() {
    let station = Station::start().await;
    let context = station.context();
    let mounted = create(context, "/live", MountSettings::default()).await;
    let (mut client, connection) = h2::client::handshake(station.connect("h2").await).await.unwrap();
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    let put = Request::put("https://radio.test/live").header("authorization", mounted.login);
    let (answer, mut sender) =
        client.send_request(put.header("content-type", "application/x-test").body(()).unwrap(), false).unwrap();
    let answer = answer.await.unwrap();
    assert_eq!(answer.status(), 200);
    sender.send_data("first;".into(), false).unwrap();
    let mut get = async |path| {
        client
            .send_request(Request::get(format!("https://radio.test{path}")).body(()).unwrap(), true)
            .unwrap()
            .0
            .await
            .unwrap()
    };
    assert_eq!([get("/status.json").await.status(), get("/nothing").await.status()], [200, 404]);
    let (mut body, leaving) = (get("/live").await.into_body(), get("/live").await);
    drop(leaving);
    eventually("who left is not counted", async || (context.metrics.http.listeners.get() == 1).then_some(())).await;
    // More than the flow-control windows of both sides.
    let sent: Bytes = (0..60_000).flat_map(|number| format!("{number};").into_bytes()).collect();
    sender.send_data(sent.clone(), false).unwrap();
    let mut heard = Vec::new();
    while !heard.ends_with(b";59999;") {
        let data = timeout(TIMEOUT, body.data()).await.unwrap().unwrap().unwrap();
        body.flow_control().release_capacity(data.len()).unwrap();
        heard.extend(data);
    }
    assert!(heard == [b"first;", &sent[..]].concat());
    let mut other = station.get("/live").await;
    other.read_u8().await.unwrap();
    let handed_over = context.http.handover.collect(context.http.logs.clone(), || context.raft.catalog());
    let (saved, other) = tokio::join!(handed_over, rest(other));
    assert!(other.ends_with(";59999;"));
    assert_eq!(saved.map(|saved| (saved.sockets.len(), saved.listening.len())).unwrap(), (0, 2));
    while let Some(data) = timeout(TIMEOUT, body.data()).await.unwrap() {
        assert!(data.unwrap().is_empty());
    }
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_mount_needs_a_link_over_https_and_http2() {
    let station = Station::start().await;
    let context = station.context();
    let (_, _sender) =
        start_mount(context, "/live", MountSettings { private: Some(true), ..Default::default() }, &frames(0..50))
            .await;
    let secret = eventually("the cluster has a link secret", async || context.raft.catalog().link_key).await;
    let link = autoradio_access::link::LinkKey::new(secret.as_str()).sign("/live", u64::MAX);
    let (mut client, connection) = h2::client::handshake(station.connect("h2").await).await.unwrap();
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    for (query, status) in [("", "403"), (link.as_str(), "200")] {
        let request = Request::get(format!("https://radio.test/live?{query}")).body(()).unwrap();
        assert_eq!(client.send_request(request, true).unwrap().0.await.unwrap().status().as_str(), status);
        let mut line = [0; 12];
        station.get(&format!("/live?{query}")).await.read_exact(&mut line).await.unwrap();
        assert!(line.ends_with(status.as_bytes()), "{}", line.escape_ascii());
    }
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn api_streams_bodies_over_http2() {
    let station = Station::start().await;
    let password = super::web_sessions::add_owner(station.context(), "olga").await;
    let (client, connection) = h2::client::handshake(station.connect("h2").await).await.unwrap();
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    let call = async |request: hyper::http::request::Builder, body: Vec<u8>| {
        let request = request.header("content-length", body.len()).body(()).unwrap();
        let (response, mut sender) = client.clone().ready().await.unwrap().send_request(request, false).unwrap();
        sender.send_data(body.into(), true).unwrap();
        timeout(TIMEOUT, response).await.unwrap().unwrap()
    };
    let url = |route: &str| format!("https://radio.test/api/v1/{route}");
    let log_in = Request::post(url("session")).header("content-type", "application/json");
    let session = call(log_in, password.to_string().into()).await.into_body().data().await.unwrap().unwrap();
    let session: serde_json::Value = serde_json::from_slice(&session).unwrap();
    let bearer = format!("Bearer {}", session["ticket"].as_str().unwrap());
    // More than the flow-control window.
    let uploaded = call(Request::put(url("files/a.mp3")).header("authorization", &bearer), frames(0..1_000)).await;
    assert!(uploaded.status().is_success(), "{uploaded:?}");
    let mut events = call(Request::get(url("events")).header("authorization", &bearer), Vec::new()).await.into_body();
    let mut text = String::new();
    while !text.contains("event: status") {
        text += &String::from_utf8_lossy(&timeout(TIMEOUT, events.data()).await.unwrap().unwrap().unwrap());
    }
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_that_has_polled_can_still_play_a_stream() {
    let station = Station::start().await;
    let mounted = create(station.context(), "/live", MountSettings::default()).await;
    let mut sender = source(station.context(), &mounted, "/live", "").await;
    let (mut client, connection) = h2::client::handshake(station.connect("h2").await).await.unwrap();
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    let mut http1 = station.connect("http/1.1").await;
    for path in ["/api/nowplaying"; 3].into_iter().chain(["/live"]) {
        sender.write_all(&frames(0..50)).await.unwrap();
        let request = Request::get(format!("https://radio.test{path}")).body(()).unwrap();
        let response = timeout(TIMEOUT, client.send_request(request, true).unwrap().0).await.unwrap().unwrap();
        assert_eq!(response.status(), 200);
        assert!(!timeout(TIMEOUT, response.into_body().data()).await.unwrap().unwrap().unwrap().is_empty());

        http1.write_all(format!("GET {path} HTTP/1.1\r\nHost: radio.test\r\n\r\n").as_bytes()).await.unwrap();
        let mut received = Vec::new();
        while !received.ends_with(b" 200 OK\r\n") {
            received.push(timeout(TIMEOUT, http1.read_u8()).await.unwrap().unwrap());
        }
    }
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_connects_over_https() {
    let station = Station::start().await;
    let context = station.context();
    let mounted = create(context, "/live", MountSettings::default()).await;
    let to = format!("https://{}", context.config.https.listen[0]);
    let studio = Studio::start(&to, &mounted, vec![station.trusted.clone()]).await;
    let (mut encoder, _) = studio.ask("PUT /live", &mounted.login).await;
    encoder.write_all(&frames(0..10)).await.unwrap();
    wait_for_frames(context).await;
    assert_eq!(read_numbers(&mut listener(context, "/live", "").await.0, 8).await, Vec::from_iter(0..=8));
    studio.finish().await.unwrap();
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn http2_connection_closes_after_an_hls_response() {
    let station = Station::start().await;
    let (mut client, connection) = h2::client::handshake(station.connect("h2").await).await.unwrap();
    let connection = tokio::spawn(connection);
    let request = Request::get("https://radio.test/live.m3u8").body(()).unwrap();
    assert_eq!(client.send_request(request, true).unwrap().0.await.unwrap().status(), 404);
    // The server closes the connection although the client keeps it. The client's last frame may hit a closed socket.
    let ended = timeout(TIMEOUT, connection).await.unwrap().unwrap();
    assert!(ended.as_ref().err().is_none_or(h2::Error::is_io), "{ended:?}");
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tls13_session_resumes_at_another_node() {
    let station = Station::start().await;
    let other = Cluster::start_with(1, |_, config| {
        (config.https.listen, config.https.files) = (vec![free_addr()], Some(station.files.clone()));
    });
    let other = other.await;
    for (version, at_the_other) in [(&TLS13, HandshakeKind::Resumed), (&TLS12, HandshakeKind::Full)] {
        let mut roots = RootCertStore::empty();
        roots.add(station.trusted.clone()).unwrap();
        let builder = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]).unwrap();
        let connector = TlsConnector::from(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()));
        for (node, kind) in [(station.context(), HandshakeKind::Full), (other.context(0), at_the_other)] {
            // Wait until the node has loaded its certificate.
            station.connect_to(node.config.https.listen[0], "http/1.1").await;
            let socket = TcpStream::connect(node.config.https.listen[0]).await.unwrap();
            let mut stream = connector.connect("radio.test".try_into().unwrap(), socket).await.unwrap();
            assert_eq!(stream.get_ref().1.handshake_kind(), Some(kind));
            stream.write_all(b"GET /live.m3u8 HTTP/1.1\r\n\r\n").await.unwrap();
            rest(stream).await;
        }
    }
    other.shutdown().await;
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_setting_opens_a_port_for_rtmp_and_rtmps() {
    let (station, port) = (Station::start().await, free_addr().port());
    let context = station.context();
    let set = async |value: String| {
        let request = autoradio_proto::admin::SetSettingRequest { name: "rtmp-port".into(), value };
        admin(context).await.set_setting(request).await
    };
    assert!(set(http_addr(context).port().to_string()).await.unwrap_err().message().contains("for HTTP"));
    set(port.to_string()).await.unwrap();
    eventually("the port is open", async || TcpStream::connect(("127.0.0.1", port)).await.ok()).await;
    for scheme in ["rtmp", "rtmps"] {
        let mount = format!("/{scheme}.ts");
        let password = create(context, &mount, MountSettings::default()).await.password();
        let line = format!(
            "-nostdin -v error -re -f lavfi -i testsrc=s=64x48 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 10 \
             -f flv {scheme}://127.0.0.1:{port}/live{mount}?pass={password}&rate=1"
        );
        let _encoder = tokio::process::Command::new("ffmpeg").args(line.split(' ')).kill_on_drop(true).spawn().unwrap();
        assert!(wait_for_stream(http_addr(context), &mount, "").await.1.contains("video/mp2t"));
    }
    set(String::new()).await.unwrap();
    eventually("the port is closed", async || TcpStream::connect(("127.0.0.1", port)).await.err()).await;
    station.cluster.shutdown().await;
}
