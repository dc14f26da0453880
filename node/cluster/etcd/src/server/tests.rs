//! Tests the port's limits, with small values.

use std::{net::SocketAddr, time::Duration};

use autoradio_runtime::watched::WatchReceiverExt;
use axum::routing::{get, post};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinHandle,
};

use super::*;

/// Far longer than any step of these tests.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A response larger than all buffers between server and client.
const LARGE_BYTES: usize = 4 << 20;

struct TestServer {
    at: SocketAddr,
    /// Number of `/long` requests that have started.
    long: watch::Receiver<usize>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

/// Starts a server: `/` responds, `/large` sends a large body, `/long` never responds, and `/echo` returns its body.
async fn server(limits: Limits) -> TestServer {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
    let (at, stop) = (listener.local_addr().expect("it is bound"), CancellationToken::new());
    let (begun, seen) = watch::channel(0);
    let long = get(move || async move {
        begun.send_modify(|begun| *begun += 1);
        std::future::pending::<&'static str>().await
    });
    let echo = post(|body: String| async { body });
    let large = get(|| async { vec![7; LARGE_BYTES] });
    let router = Router::new().route("/", get(|| async { "here" })).route("/long", long).route("/echo", echo);
    let router = router.route("/large", large);
    let port = Port::new(router, limits, stop.clone());
    let task = tokio::spawn(async move { port.serve(&Listener::Tcp(listener)).await });
    TestServer { at, long: seen, stop, task }
}

impl TestServer {
    async fn end(self) {
        self.stop.cancel();
        timeout(TIMEOUT, self.task).await.expect("the server stops in time").expect("the server does not panic");
    }

    /// Opens `count` connections, each with a pending request.
    async fn waiting(&mut self, count: usize) -> Vec<TcpStream> {
        let mut waiting = Vec::new();
        for number in 1..=count {
            waiting.push(self.request_path("/long").await);
            timeout(TIMEOUT, self.long.until(|begun| *begun == number))
                .await
                .expect("the request starts")
                .expect("the server runs");
        }
        waiting
    }

    /// Opens a connection and sends a GET request.
    async fn request_path(&self, path: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.at).await.expect("connect");
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("write");
        stream
    }
}

/// Reads once from the stream. Returns an empty string if the stream is closed.
async fn receive(stream: &mut TcpStream) -> String {
    let mut bytes = [0; 1024];
    let read = timeout(TIMEOUT, stream.read(&mut bytes)).await.expect("it is answered in time").unwrap_or(0);
    String::from_utf8_lossy(&bytes[..read]).into_owned()
}

#[tokio::test]
async fn idle_connection_is_evicted_but_busy_one_is_not() {
    let mut server = server(Limits { connections: 2, ..Limits::DEFAULT }).await;
    let mut long = server.waiting(1).await.remove(0);
    for _ in 0..20 {
        let mut silent = TcpStream::connect(server.at).await.expect("it listens");
        let mut idle = server.request_path("/").await;
        assert!(receive(&mut idle).await.contains("here"));
        assert_eq!(receive(&mut silent).await, "", "the idle connection is evicted");
    }
    assert!(timeout(Duration::from_millis(50), long.read(&mut [0])).await.is_err(), "the request is still in flight");
    server.end().await;
}

/// Regression: 16 connections full of idle watches blocked port 2379 for everyone.
#[tokio::test]
async fn a_port_full_of_long_requests_still_answers_short_ones() {
    let brief = Duration::from_millis(300);
    let limits = Limits { connections: 4, connections_per_address: 3, overflow_lifetime: brief, ..Limits::DEFAULT };
    let mut server = server(limits).await;
    let mut long = server.waiting(3).await;
    for _ in 0..20 {
        let mut next = server.request_path("/").await;
        assert!(receive(&mut next).await.contains("here"));
    }
    // A long request on an overflow connection is cut off.
    assert_eq!(receive(&mut server.request_path("/long").await).await, "");
    for stream in &mut long {
        assert!(
            timeout(Duration::from_millis(10), stream.read(&mut [0])).await.is_err(),
            "the request is still in flight"
        );
    }
    server.end().await;
}

#[tokio::test]
async fn few_connections_with_all_the_streams_they_can_have_leave_room_for_others() {
    let server = server(Limits { connections: 8, streams: 100, requests: 400, ..Limits::DEFAULT }).await;
    let mut drivers = Vec::new();
    for _ in 0..6 {
        let stream = TcpStream::connect(server.at).await.expect("it listens");
        let hand = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
        let (mut sender, connection) = hand.expect("h2 begins");
        drivers.push(tokio::spawn(connection));
        let request_path = |path| axum::http::Request::get(path).body(String::new()).expect("it is a request");
        let first = timeout(TIMEOUT, sender.send_request(request_path("http://x/")))
            .await
            .expect("no timeout")
            .expect("a response");
        assert_eq!(first.status(), 200, "every connection is served");
        for _ in 0..100 {
            let long = sender.send_request(request_path("http://x/long"));
            drivers.push(tokio::spawn(async move { long.await.map(drop).map_or(Ok(()), Ok) }));
        }
    }
    let mut next = server.request_path("/").await;
    assert!(receive(&mut next).await.contains("here"));
    drivers.iter().for_each(JoinHandle::abort);
    server.end().await;
}

#[tokio::test]
async fn request_over_the_limit_gets_503() {
    let mut server = server(Limits { requests: 1, ..Limits::DEFAULT }).await;
    let long = server.waiting(1).await;
    let response = receive(&mut server.request_path("/").await).await;
    assert!(response.starts_with("HTTP/1.1 503") && response.contains("too many requests"), "{response}");
    drop(long);
    server.end().await;
}

#[tokio::test]
async fn an_idle_connection_is_ended_and_one_with_a_request_is_not() {
    let idle = Duration::from_millis(200);
    let server = server(Limits { idle, ..Limits::DEFAULT }).await;
    let mut long = server.request_path("/long").await;
    let mut quiet = server.request_path("/").await;
    assert!(receive(&mut quiet).await.contains("here"));
    assert_eq!(receive(&mut quiet).await, "", "it is closed");
    assert!(timeout(idle, long.read(&mut [0])).await.is_err(), "the request is still in flight");
    server.end().await;
}

#[tokio::test]
async fn incomplete_request_times_out() {
    let server = server(Limits { request_timeout: Duration::from_millis(100), ..Limits::DEFAULT }).await;
    let mut stream = TcpStream::connect(server.at).await.expect("it listens");
    stream.write_all(b"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf").await.expect("it reads");
    let response = receive(&mut stream).await;
    assert!(response.starts_with("HTTP/1.1 400"), "{response}");
    server.end().await;
}

/// Regression: a thousand incomplete 2 MB requests per connection exhausted a node's memory.
#[tokio::test]
async fn total_request_bytes_are_limited() {
    let server = server(Limits { request_bytes: 100_000, ..Limits::DEFAULT }).await;
    let post = async |sent: usize, whole: usize| {
        let mut stream = TcpStream::connect(server.at).await.expect("it listens");
        let head = format!("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: {whole}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), &vec![b'x'; sent]].concat()).await.expect("it reads");
        stream
    };
    let mut half = post(80_000, 160_000).await;
    let refused = timeout(TIMEOUT, async {
        loop {
            let response = receive(&mut post(30_000, 30_000).await).await;
            if !response.starts_with("HTTP/1.1 200") {
                break response;
            }
            // If both bodies arrived together, the server may have rejected the partial one instead.
            if !half.try_read(&mut [0]).is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock) {
                half = post(80_000, 160_000).await;
            }
        }
    });
    let refused = refused.await.expect("the partial body is counted");
    assert!(refused.contains("too many requests"), "{refused}");
    assert!(receive(&mut post(10, 10).await).await.starts_with("HTTP/1.1 200"), "there is room for a small one");
    drop(half);
    let next = timeout(TIMEOUT, async {
        while !receive(&mut post(30_000, 30_000).await).await.starts_with("HTTP/1.1 200") {}
    });
    next.await.expect("there is room again");
    server.end().await;
}

#[tokio::test]
async fn a_connection_that_says_nothing_is_closed() {
    let server = server(Limits { handshake_timeout: Duration::from_millis(100), ..Limits::DEFAULT }).await;
    let mut silent = TcpStream::connect(server.at).await.expect("it listens");
    assert_eq!(receive(&mut silent).await, "");
    server.end().await;
}

#[tokio::test]
async fn streams_of_a_connection_are_bounded_and_the_next_waits() {
    let server = server(Limits { streams: 1, ..Limits::DEFAULT }).await;
    let stream = TcpStream::connect(server.at).await.expect("it listens");
    let hand = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (mut sender, connection) = hand.expect("h2 begins");
    let driver = tokio::spawn(connection);
    let mut request_path = |path: &str| {
        let uri = format!("http://x{path}");
        sender.send_request(axum::http::Request::get(uri).body(String::new()).expect("it is a request"))
    };
    // After the first response, the client knows the stream limit.
    assert_eq!(timeout(TIMEOUT, request_path("/")).await.expect("no timeout").expect("a response").status(), 200);
    let mut long = Box::pin(request_path("/long"));
    assert!(timeout(Duration::from_millis(200), long.as_mut()).await.is_err(), "the request is still in flight");
    let mut next = Box::pin(request_path("/"));
    assert!(timeout(Duration::from_millis(200), next.as_mut()).await.is_err(), "the second request waits");
    drop(long);
    assert_eq!(timeout(TIMEOUT, next).await.expect("no timeout").expect("a response").status(), 200);
    driver.abort();
    server.end().await;
}

/// An HTTP/2 client can acknowledge pings forever without reading its response.
#[tokio::test]
async fn unread_response_holds_its_slot_until_disconnected() {
    let untaken = Duration::from_secs(5);
    let server = server(Limits { requests: 1, unread_timeout: untaken, ..Limits::DEFAULT }).await;
    let stream = TcpStream::connect(server.at).await.expect("it listens");
    let mut client = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
    let hand = client.initial_stream_window_size(1).handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = hand.expect("h2 begins");
    let driver = tokio::spawn(connection);
    let request_path = axum::http::Request::get("http://x/").body(String::new()).expect("it is a request");
    let unread = timeout(TIMEOUT, sender.send_request(request_path)).await.expect("no timeout").expect("a response");
    let response = receive(&mut server.request_path("/").await).await;
    assert!(response.contains("too many requests"), "an unread response keeps its request in flight: {response}");
    let ended = timeout(TIMEOUT, driver).await.expect("the client is disconnected in time");
    drop((ended, unread));
    let next =
        timeout(TIMEOUT, async { while !receive(&mut server.request_path("/").await).await.contains("here") {} });
    next.await.expect("there is room again");
    server.end().await;
}

#[tokio::test]
async fn slow_reader_gets_the_whole_response() {
    let server = server(Limits { unread_timeout: Duration::from_secs(5), ..Limits::DEFAULT }).await;
    let mut slow = server.request_path("/large").await;
    let (mut bytes, mut read) = (vec![0; 256 << 10], 0);
    while read < LARGE_BYTES {
        let some = timeout(TIMEOUT, slow.read(&mut bytes)).await.expect("no timeout").expect("read");
        assert!(some > 0, "it ended after {read} bytes");
        read += some;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    server.end().await;
}
