//! Sources, listeners, events and recordings of a mount that is on air.

use data_encoding::BASE64;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, timeout, timeout_at},
};

use super::{Client, mp3, text};
use crate::support::{Cluster, TIMEOUT, eventually};

async fn connect(api: &Client, head: &str, body: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(api.address).await.expect("the port is open");
    stream.write_all(&[head.as_bytes(), b"\r\n\r\n", body].concat()).await.expect("the node reads the request");
    stream
}

/// Creates `/dj/live`, and sends five seconds of audio to it.
async fn start_source(api: &Client, settings: Value) -> TcpStream {
    let created = api.send("POST mounts", json!({ "name": "/dj/live", "settings": settings })).await.expect(201);
    let login = BASE64.encode(format!("source:{}", text(&created["password"])).as_bytes());
    connect(api, &format!("SOURCE /dj/live HTTP/1.0\r\nAuthorization: Basic {login}"), &mp3(200)).await
}

/// Polls a route until it returns a value at `pointer`, and returns that value.
async fn wait_for(api: &Client, line: &str, pointer: &str) -> Value {
    let found = async || serde_json::from_slice::<Value>(&api.call(line).await.body).ok()?.pointer(pointer).cloned();
    eventually(&format!("{line} has {pointer}"), found).await
}

async fn wait_until_closed(mut stream: TcpStream) {
    let read = async { while stream.read(&mut [0; 4_096]).await.is_ok_and(|bytes| bytes > 0) {} };
    timeout(TIMEOUT, read).await.expect("the node closes the connection");
}

struct Events {
    body: Incoming,
    received: Vec<u8>,
}

impl Events {
    /// Skips to the next event of this name, and returns its data.
    async fn next(&mut self, name: &str) -> Value {
        let (start, deadline) = (format!("event: {name}\ndata: "), Instant::now() + TIMEOUT);
        loop {
            while let Some(end) = self.received.windows(2).position(|pair| pair == b"\n\n") {
                let event: Vec<u8> = self.received.drain(..end + 2).collect();
                if let Some(data) = event.strip_prefix(start.as_bytes()) {
                    return serde_json::from_slice(data).expect("the data is JSON");
                }
            }
            let frame = timeout_at(deadline, self.body.frame()).await.unwrap_or_else(|_| panic!("no {name} event"));
            let frame = frame.expect("the stream is open");
            self.received.extend(frame.expect("the stream is intact").into_data().unwrap_or_default());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_follows_and_disconnects_sources_and_listeners() {
    let cluster = Cluster::start(2).await;
    let api = Client::owner(cluster.context(0)).await;
    let other = api.at(cluster.context(1));
    let token = api.send("POST api-tokens", json!({ "role": "viewer" })).await.expect(201);
    let body = api.with_bearer(Some(text(&token["token"]))).open("GET events", &[], Vec::new()).await.into_body();
    let mut events = Events { body, received: Vec::new() };
    for _node in 0..2 {
        while !text(&events.next("notice").await["text"]).ends_with(": receiving events") {}
    }

    let source = start_source(&other, json!({})).await;
    assert_eq!(events.next("source-up").await["mount"], "/dj/live");
    assert_eq!(events.next("status").await["mounts"], 1);
    assert_eq!(wait_for(&api, "GET mounts/dj%2Flive/source", "/node").await, "n1");
    let before = api.call("GET mounts/dj%2Flive").await;
    let listener = connect(&other, "GET /_stream/dj/live HTTP/1.0\r\nUser-Agent: <b>player", &[]).await;
    let listed = wait_for(&api, "GET mounts/dj%2Flive/listeners?q=PLAYER", "/items/0").await;
    assert_eq!((text(&listed["node"]), text(&listed["user_agent"])), ("n1", "<b>player"));
    let counted = async || Some(api.call("GET mounts/dj%2Flive").await).filter(|it| it.expect(200)["listeners"] == 1);
    assert_eq!(eventually("the listener is counted", counted).await.header("etag"), before.header("etag"));

    api.call(&format!("DELETE mounts/dj%2Flive/listeners/{}", listed["id"])).await.expect(204);
    wait_until_closed(listener).await;
    api.call("DELETE mounts/dj%2Flive/source").await.expect(204);
    wait_until_closed(source).await;

    other.call(&format!("DELETE api-tokens/{}", text(&token["info"]["id"]))).await.expect(204);
    assert_eq!(events.next("end").await["status"], 401);
    assert!(timeout(TIMEOUT, events.body.collect()).await.unwrap().unwrap().to_bytes().is_empty());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_downloads_as_a_file_with_ranges() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let mut source = start_source(&api, json!({ "record_s": 3_600 })).await;
    let recorded = async || {
        source.write_all(&mp3(2)).await.unwrap();
        let span = api.call("GET mounts/dj%2Flive/recordings").await.expect(200).pointer("/spans/0")?.clone();
        span["from_ms"].as_u64().filter(|from_ms| span["until_ms"].as_u64() > Some(from_ms + 1_000))
    };
    let from_ms = eventually("a second is recorded", recorded).await;
    let line = format!("GET mounts/dj%2Flive/recordings/audio?from_ms={from_ms}&until_ms={}", from_ms + 500);
    let whole = api.call(&format!("{line}&download=true")).await;
    whole.expect(200);
    assert_eq!((whole.header("content-type"), whole.header("accept-ranges")), ("audio/mpeg", "bytes"));
    assert!(whole.header("content-disposition").starts_with("attachment; filename=\"dj-live-20"));
    assert!(whole.body.ends_with(&mp3(10)) && whole.body.len() < mp3(25).len(), "{}", whole.body.len());
    let part = api.raw(&line, &[("range", "bytes=100-"), ("if-range", whole.header("etag"))], Vec::new()).await;
    part.expect(206);
    assert!(part.body == whole.body[100..]);
    api.raw(&line, &[("range", "bytes=100-"), ("if-range", "\"1\"")], Vec::new()).await.expect(200);
    api.raw(&line, &[("range", "bytes=999999-")], Vec::new()).await.expect(416);
    cluster.shutdown().await;
}
