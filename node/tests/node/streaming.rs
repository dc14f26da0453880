//! Tests the HTTP server with raw source and listener connections.

use std::net::SocketAddr;

use autoradio_icy::head::basic_authorization;
use autoradio_launcher::Settled;
use autoradio_node::context::Context;
use autoradio_proto::admin::{
    CreateMountRequest, DeleteMountRequest, EditMountRequest, MountSettings, PutFileRequest, admin_client::AdminClient,
};
use data_encoding::BASE64;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::{
    connection::{connect, head_of, open, read_to, until_closed, wait_for_stream, wait_until_open},
    support::{Cluster, TIMEOUT, eventually},
};

mod access;
mod aliases;
mod cache;
mod capacity;
mod conversion;
mod crowd;
mod directory;
mod encoders;
mod hls;
mod https;
mod icecast_encoders;
mod intro;
mod lifecycle;
mod now_playing;
mod panels;
mod passwords;
mod players;
mod ports;
mod relay;
mod reporting;
mod requests;
mod rtmp;
mod sender;
mod short;
mod slots;
mod status;
mod transcoding;
mod untrusted;
mod video_fallback;
mod web_sessions;
mod widgets;

/// The `Authorization` header value for a mount's source.
struct MountLogin {
    login: String,
}

impl MountLogin {
    fn password(&self) -> String {
        let login = BASE64.decode(&self.login.as_bytes()["Basic ".len()..]).expect("base64");
        String::from_utf8_lossy(&login["source:".len()..]).into_owned()
    }
}

async fn admin(context: &Context) -> AdminClient<tonic::transport::Channel> {
    AdminClient::connect(context.config.client_urls[0].clone()).await.expect("the client port answers")
}

async fn create(context: &Context, mount: &str, settings: MountSettings) -> MountLogin {
    let request = CreateMountRequest { name: mount.into(), settings: Some(settings), ..Default::default() };
    let reply = admin(context).await.create_mount(request).await.expect("the mount is created").into_inner();
    let user = reply.mount.expect("the reply has the mount").username;
    MountLogin { login: basic_authorization(user, reply.password) }
}

async fn edit(context: &Context, mount: &str, settings: MountSettings) {
    let request = EditMountRequest { name: mount.into(), settings: Some(settings), ..Default::default() };
    admin(context).await.edit_mount(request).await.expect("the mount is edited");
}

async fn upload(context: &Context, name: &str, data: Vec<u8>) {
    let total_bytes = data.len() as u64;
    let request = PutFileRequest { name: name.into(), total_bytes, data: data.into(), ..Default::default() };
    admin(context).await.put_file(request).await.expect("the file is stored");
}

fn http_addr(context: &Context) -> SocketAddr {
    context.config.http_listen[0]
}

async fn send(context: &Context, request: &str) -> TcpStream {
    connect(http_addr(context), request).await
}

/// Sends a request and returns the whole response.
async fn round_trip(context: &Context, request: &str) -> String {
    until_closed(send(context, request).await).await
}

/// Connects a source with an unknown content type, so that the node passes every byte through unchanged.
async fn source(context: &Context, mounted: &MountLogin, mount: &str, more: &str) -> TcpStream {
    source_of_type(context, mounted, mount, "application/x-test", more).await
}

async fn source_of_type(context: &Context, mounted: &MountLogin, mount: &str, mime: &str, more: &str) -> TcpStream {
    let login = &mounted.login;
    let request =
        format!("PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: {mime}\r\n{more}\r\n");
    let mut stream = send(context, &request).await;
    assert_eq!(head_of(&mut stream).await, "HTTP/1.0 200 OK\r\n\r\n");
    stream
}

/// Like [`source`], and sends `audio`.
async fn sending(context: &Context, mounted: &MountLogin, mount: &str, audio: &[u8]) -> TcpStream {
    let mut stream = source(context, mounted, mount, "").await;
    stream.write_all(audio).await.expect("the node reads the audio");
    stream
}

/// Creates a mount, and connects a source that sends `audio`.
async fn start_mount(context: &Context, mount: &str, settings: MountSettings, audio: &[u8]) -> (MountLogin, TcpStream) {
    let mounted = create(context, mount, settings).await;
    let stream = sending(context, &mounted, mount, audio).await;
    (mounted, stream)
}

async fn start_live(context: &Context, audio: &[u8]) -> (MountLogin, TcpStream) {
    start_mount(context, "/live", MountSettings::default(), audio).await
}

/// Waits until all nodes know the mount's source. `Cluster::settle` does not cover that, because a slow store makes a
/// claim provisional, and that is no acknowledged write.
async fn wait_for_claim(cluster: &Cluster, mount: &str) {
    let has_claim = |context: &Context| context.raft.catalog().origins.keys().any(|name| name.as_str() == mount);
    eventually("all nodes know the source", async || cluster.running().all(has_claim).then_some(())).await;
}

/// Sends `audio` again after each pause, until the server disconnects.
async fn keep_sending(mut stream: TcpStream, audio: Vec<u8>, pause_ms: u64) {
    while stream.write_all(&audio).await.is_ok() {
        tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
    }
}

/// A frame of MP3 at 128 kbit/s and 44.1 kHz (26 ms) that ends in this text.
fn mp3(mark: &str) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0xc4][..], &vec![0; 413 - mark.len()], mark.as_bytes()].concat()
}

async fn page(context: &Context, path: &str) -> String {
    round_trip(context, &format!("GET {path} HTTP/1.0\r\n\r\n")).await
}

/// Sends a GET with the mount's login, and returns the whole response.
async fn get_as(context: &Context, mounted: &MountLogin, target: &str) -> String {
    round_trip(context, &format!("GET {target} HTTP/1.0\r\nAuthorization: {}\r\n\r\n", mounted.login)).await
}

/// Waits until a page has this text.
async fn wait_for_page(context: &Context, mounted: &MountLogin, target: &str, text: &str) {
    let has = async || get_as(context, mounted, target).await.contains(text).then_some(());
    eventually(&format!("{target} says {text}"), has).await;
}

async fn listener(context: &Context, mount: &str, more: &str) -> (TcpStream, String) {
    open(http_addr(context), mount, more).await
}

/// Connects a listener whose stream must begin with `first`, up to its first semicolon.
async fn hearing(context: &Context, mount: &str, first: &str) -> TcpStream {
    let (mut stream, _) = listener(context, mount, "").await;
    assert_eq!(read_to(&mut stream, ";").await, first);
    stream
}

#[tokio::test(flavor = "multi_thread")]
async fn source_on_one_node_plays_on_every_node() {
    let cluster = Cluster::start(3).await;
    let mounted = create(cluster.context(2), "/live", MountSettings::default()).await;
    let mut sender = sending(cluster.context(0), &mounted, "/live", b"first;").await;
    wait_for_claim(&cluster, "/live").await;
    for context in cluster.running() {
        let (mut stream, head) = listener(context, "/live", "Range: bytes=0-\r\n").await;
        assert!(
            head.starts_with("HTTP/1.0 200 OK\r\n") && head.contains("Content-Type: application/octet-stream\r\n"),
            "{head}"
        );
        assert_eq!(read_to(&mut stream, "first;").await, "first;");
    }
    let (mut stream, _) = listener(cluster.context(1), "/live", "").await;
    sender.write_all(b"second;").await.unwrap();
    assert_eq!(read_to(&mut stream, "second;").await, "first;second;");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_has_its_status() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let put = |mount: &str, login: &str| {
        format!("PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n\r\n")
    };
    for (request, status) in [
        (put("/live", "Basic c291cmNlOndyb25n"), "401"),
        ("SOURCE /live HTTP/1.0\r\nContent-Length: 0\r\n\r\n".to_owned(), "401"),
        (put("/unknown", &mounted.login), "404"),
        (put("/status.json", &mounted.login), "403"),
        ("GET /unknown HTTP/1.0\r\n\r\n".to_owned(), "404"),
        ("GET /live HTTP/1.0\r\n\r\n".to_owned(), "404"),
        ("GET /admin/!POKE HTTP/1.1\r\nHost: a\r\n\r\n".to_owned(), "400"),
        ("OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n".to_owned(), "200"),
        ("GET /status.json HTTP/1.1\r\nHost: a\r\n\r\n".to_owned(), "200"),
        ("\x16\x03\x01\x02\x00".to_owned(), "400"),
    ] {
        let answer = round_trip(context, &request).await;
        assert_eq!(answer.split(' ').nth(1), Some(status), "{request}\n{answer}");
    }
    eventually("the node has said that it is ready", async || {
        let answer = round_trip(context, "GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n").await;
        answer.starts_with("HTTP/1.1 200 ").then_some(())
    })
    .await;
    let silent = round_trip(context, "GET /live HTTP/1.0\r\n\r\n").await;
    assert!(silent.contains("no source is sending"), "{silent}");
    let _sender = source(context, &mounted, "/live", "User-Agent: another\r\n").await;
    let taken = round_trip(context, &put("/live", &mounted.login)).await;
    assert!(taken.starts_with("HTTP/1.0 403 Mountpoint in use\r\n"), "{taken}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expect_continue_and_chunked_encoding_are_handled() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let request = format!(
        "PUT /_stream/live HTTP/1.1\r\nHost: a\r\nAuthorization: {}\r\nContent-Type: application/x-test\r\n\
         Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n",
        mounted.login
    );
    let mut sender = send(context, &request).await;
    assert!(head_of(&mut sender).await.starts_with("HTTP/1.1 100 Continue\r\n"));
    assert_eq!(head_of(&mut sender).await, "HTTP/1.0 200 OK\r\n\r\n");
    sender.write_all(b"3\r\nabc\r\n3\r\nde;\r\n").await.unwrap();
    let _stream = hearing(context, "/_stream/live", "abcde;").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_are_held_for_a_returning_source_and_then_disconnected() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let hold = |hold_ms| MountSettings { hold_ms: Some(hold_ms), ..MountSettings::default() };
    let (mounted, sender) = start_mount(context, "/live", hold(600_000), b"one;").await;
    let mut stream = hearing(context, "/live", "one;").await;
    drop(sender);
    eventually("the claim is given back", async || context.raft.catalog().origins.is_empty().then_some(())).await;
    let sender = sending(context, &mounted, "/live", b"two;").await;
    assert_eq!(read_to(&mut stream, ";").await, "two;", "in the same connection");
    edit(context, "/live", hold(3_000)).await;
    drop(sender);
    assert_eq!(read_to(&mut stream, "never").await, "", "let go after the hold");
    assert!(round_trip(context, "GET /live HTTP/1.0\r\n\r\n").await.starts_with("HTTP/1.0 404 "));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn title_set_at_any_node_reaches_all_nodes() {
    let cluster = Cluster::start_without_elections(3).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    let login = mounted.login.clone();
    let request = format!("SOURCE /live ICE/1.0\r\nAuthorization: {login}\r\nice-name: Test\r\n\r\n");
    let mut sender = send(cluster.context(0), &request).await;
    assert_eq!(head_of(&mut sender).await, "HTTP/1.0 200 OK\r\n\r\n");
    // About five seconds of silent MP3 frames at 128 kbit/s and 44.1 kHz.
    let audio = mp3("").repeat(200);
    sender.write_all(&audio).await.unwrap();
    let context = cluster.context(1);
    wait_for_claim(&cluster, "/live").await;
    cluster.settle(Settled::Writes).await;
    let set = "GET /admin/metadata?mode=updinfo&mount=/live&song=Nina%20Simone HTTP/1.0\r\n";
    assert!(round_trip(context, &format!("{set}\r\n")).await.starts_with("HTTP/1.0 401 "));
    let taken = round_trip(context, &format!("{set}Authorization: {login}\r\n\r\n")).await;
    assert!(taken.contains("Metadata update successful"), "{taken}");
    for index in 0..3 {
        let (mut stream, head) = listener(cluster.context(index), "/live", "Icy-MetaData: 1\r\n").await;
        assert!(head.contains("icy-metaint: 16000\r\n") && head.contains("icy-name: Test\r\n"), "{head}");
        sender.write_all(&audio).await.unwrap();
        let heard = read_to(&mut stream, "StreamTitle='Nina Simone';").await;
        assert!(heard.ends_with("StreamTitle='Nina Simone';"));
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_mount_disconnects_its_source_and_listeners() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, mut sender) = start_live(context, b"one;").await;
    let mut stream = hearing(context, "/live", "one;").await;
    admin(context).await.delete_mount(DeleteMountRequest { name: "/live".into() }).await.expect("deleted");
    assert_eq!(read_to(&mut stream, "never").await, "");
    assert_eq!(read_to(&mut sender, "never").await, "");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_nodes_source_takes_over_when_the_origin_stops_and_no_byte_is_lost() {
    let mut cluster = Cluster::start(3).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    let origin = cluster.follower().await;
    let others: Vec<_> = (0..3).filter(|index| *index != origin).collect();
    let _sender = sending(cluster.context(origin), &mounted, "/live", b"one;").await;
    let mut stream = hearing(cluster.context(others[1]), "/live", "one;").await;
    cluster.stop(origin).await;
    let _sender = sending(cluster.context(others[0]), &mounted, "/live", b"two;").await;
    assert_eq!(read_to(&mut stream, ";").await, "two;", "in the same connection, nothing twice");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_playlist_names_the_nodes() {
    let cluster = Cluster::start(3).await;
    create(cluster.context(0), "/live.mp3", MountSettings::default()).await;
    let context = cluster.context(1);
    for kind in ["m3u", "pls", "xspf"] {
        eventually(&format!("the {kind} playlist names all nodes"), async || {
            let answer = round_trip(context, &format!("GET /live.mp3.{kind} HTTP/1.0\r\nHost: a\r\n\r\n")).await;
            let is_named = |other| answer.contains(&format!("http://{}/live.mp3", http_addr(other)));
            (answer.starts_with("HTTP/1.0 200 OK\r\n") && cluster.running().all(is_named)).then_some(())
        })
        .await;
    }
    cluster.shutdown().await;
}

/// Regression test: ffmpeg declares every format as `audio/mpeg`. Such a source went on air, but no listener got audio.
#[tokio::test(flavor = "multi_thread")]
async fn detected_format_overrides_the_declared_content_type() {
    let cluster = Cluster::start(2).await;
    let mounted = create(cluster.context(0), "/live.mp3", MountSettings::default()).await;
    let mut sender = source_of_type(cluster.context(0), &mounted, "/live.mp3", "audio/mpeg", "").await;
    // AAC in ADTS, 44100 Hz, stereo, frames of 300 bytes.
    let mut frame = [0x55; 300];
    frame[..7].copy_from_slice(&[0xff, 0xf1, 0x50, 0x80, 0x25, 0x9f, 0xfc]);
    sender.write_all(&frame.repeat(200)).await.expect("it is taken");
    for context in cluster.running() {
        eventually("it is shown as it is", async || {
            let json = page(context, "/status.json").await;
            (json.contains("\"audio/aac\"") && json.contains("aac 44100 Hz stereo")).then_some(())
        })
        .await;
        let (mut stream, head) = listener(context, "/live.mp3", "").await;
        assert!(head.contains("Content-Type: audio/aac\r\n"), "{head}");
        let mut first = [0; 7];
        stream.read_exact(&mut first).await.expect("audio comes");
        assert_eq!(first, frame[..7]);
    }
    cluster.shutdown().await;
}
