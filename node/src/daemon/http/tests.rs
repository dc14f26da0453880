//! Tests the port's limits, with small values.

use std::{net::SocketAddr, time::Duration};

use autoradio_watched::News;
use axum::routing::{get, post};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinHandle,
};

use super::*;

/// Far longer than any step of these tests.
const LIMIT: Duration = Duration::from_secs(20);

/// A response larger than all buffers between server and client.
const LARGE_BYTES: usize = 4 << 20;

struct Served {
    at: SocketAddr,
    /// Number of `/long` requests that have started.
    long: watch::Receiver<usize>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

/// Starts a server: `/` responds, `/large` sends a large body, `/long` never responds, and `/echo` returns its body.
async fn served(limits: Limits) -> Served {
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
    Served { at, long: seen, stop, task }
}

impl Served {
    async fn end(self) {
        self.stop.cancel();
        timeout(LIMIT, self.task).await.expect("the server stops in time").expect("the server does not panic");
    }

    /// Opens `count` connections, each with a pending request.
    async fn waiting(&mut self, count: usize) -> Vec<TcpStream> {
        let mut waiting = Vec::new();
        for number in 1..=count {
            waiting.push(self.ask("/long").await);
            timeout(LIMIT, self.long.until(|begun| *begun == number))
                .await
                .expect("the request starts")
                .expect("the server runs");
        }
        waiting
    }

    /// Opens a connection and sends a GET request.
    async fn ask(&self, path: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.at).await.expect("connect");
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("write");
        stream
    }
}

/// Reads once from the stream. Returns an empty string if the stream is closed.
async fn heard(stream: &mut TcpStream) -> String {
    let mut bytes = [0; 1024];
    let read = timeout(LIMIT, stream.read(&mut bytes)).await.expect("it is answered in time").unwrap_or(0);
    String::from_utf8_lossy(&bytes[..read]).into_owned()
}

#[tokio::test]
async fn a_silent_connection_gives_way_to_a_new_one_and_one_with_a_request_does_not() {
    let mut served = served(Limits { connections: 2, ..Limits::USUAL }).await;
    let mut long = served.waiting(1).await.remove(0);
    for _ in 0..20 {
        let mut silent = TcpStream::connect(served.at).await.expect("it listens");
        let mut idle = served.ask("/").await;
        assert!(heard(&mut idle).await.contains("here"));
        assert_eq!(heard(&mut silent).await, "", "the idle connection is evicted");
    }
    assert!(timeout(Duration::from_millis(50), long.read(&mut [0])).await.is_err(), "the request is still in flight");
    served.end().await;
}

/// Regression: 16 connections full of idle watches blocked port 2379 for everyone.
#[tokio::test]
async fn a_port_full_of_long_requests_still_answers_short_ones() {
    let brief = Duration::from_millis(300);
    let limits = Limits { connections: 4, connections_per_address: 3, brief, ..Limits::USUAL };
    let mut served = served(limits).await;
    let mut long = served.waiting(3).await;
    for _ in 0..20 {
        let mut next = served.ask("/").await;
        assert!(heard(&mut next).await.contains("here"));
    }
    // A long request on an overflow connection is cut off.
    assert_eq!(heard(&mut served.ask("/long").await).await, "");
    for stream in &mut long {
        assert!(
            timeout(Duration::from_millis(10), stream.read(&mut [0])).await.is_err(),
            "the request is still in flight"
        );
    }
    served.end().await;
}

#[tokio::test]
async fn few_connections_with_all_the_streams_they_can_have_leave_room_for_others() {
    let served = served(Limits { connections: 8, streams: 100, requests: 400, ..Limits::USUAL }).await;
    let mut drivers = Vec::new();
    for _ in 0..6 {
        let stream = TcpStream::connect(served.at).await.expect("it listens");
        let hand = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
        let (mut sender, connection) = hand.expect("h2 begins");
        drivers.push(tokio::spawn(connection));
        let ask = |path| axum::http::Request::get(path).body(String::new()).expect("it is a request");
        let first =
            timeout(LIMIT, sender.send_request(ask("http://x/"))).await.expect("no timeout").expect("a response");
        assert_eq!(first.status(), 200, "every connection is served");
        for _ in 0..100 {
            let long = sender.send_request(ask("http://x/long"));
            drivers.push(tokio::spawn(async move { long.await.map(drop).map_or(Ok(()), Ok) }));
        }
    }
    let mut next = served.ask("/").await;
    assert!(heard(&mut next).await.contains("here"));
    drivers.iter().for_each(JoinHandle::abort);
    served.end().await;
}

#[tokio::test]
async fn requests_under_way_are_bounded_and_the_next_is_told_so() {
    let served = served(Limits { requests: 1, ..Limits::USUAL }).await;
    let long = served.ask("/long").await;
    let told = timeout(LIMIT, async {
        loop {
            let mut stream = served.ask("/").await;
            let told = heard(&mut stream).await;
            if !told.contains("here") {
                break told;
            }
        }
    });
    let told = told.await.expect("the long request is counted");
    assert!(told.starts_with("HTTP/1.1 503") && told.contains("too many requests"), "{told}");
    drop(long);
    served.end().await;
}

#[tokio::test]
async fn an_idle_connection_is_ended_and_one_with_a_request_is_not() {
    let idle = Duration::from_millis(200);
    let served = served(Limits { idle, ..Limits::USUAL }).await;
    let mut long = served.ask("/long").await;
    let mut quiet = served.ask("/").await;
    assert!(heard(&mut quiet).await.contains("here"));
    assert_eq!(heard(&mut quiet).await, "", "it is closed");
    assert!(timeout(idle, long.read(&mut [0])).await.is_err(), "the request is still in flight");
    served.end().await;
}

#[tokio::test]
async fn a_request_that_never_comes_whole_is_given_up() {
    let served = served(Limits { arrival: Duration::from_millis(100), ..Limits::USUAL }).await;
    let mut stream = TcpStream::connect(served.at).await.expect("it listens");
    stream.write_all(b"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf").await.expect("it reads");
    let told = heard(&mut stream).await;
    assert!(told.starts_with("HTTP/1.1 400"), "{told}");
    served.end().await;
}

/// Regression: a thousand incomplete 2 MB requests per connection exhausted a node's memory.
#[tokio::test]
async fn what_requests_have_sent_is_bounded_together_until_they_are_answered() {
    let served = served(Limits { sent: 100_000, ..Limits::USUAL }).await;
    let post = async |sent: usize, whole: usize| {
        let mut stream = TcpStream::connect(served.at).await.expect("it listens");
        let head = format!("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: {whole}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), &vec![b'x'; sent]].concat()).await.expect("it reads");
        stream
    };
    let half = post(80_000, 160_000).await;
    let refused = timeout(LIMIT, async {
        loop {
            let told = heard(&mut post(30_000, 30_000).await).await;
            if !told.starts_with("HTTP/1.1 200") {
                break told;
            }
        }
    });
    let refused = refused.await.expect("the partial body is counted");
    assert!(refused.contains("too many requests"), "{refused}");
    assert!(heard(&mut post(10, 10).await).await.starts_with("HTTP/1.1 200"), "there is room for a small one");
    drop(half);
    let next =
        timeout(LIMIT, async { while !heard(&mut post(30_000, 30_000).await).await.starts_with("HTTP/1.1 200") {} });
    next.await.expect("there is room again");
    served.end().await;
}

#[tokio::test]
async fn a_connection_that_says_nothing_is_closed() {
    let served = served(Limits { first_word: Duration::from_millis(100), ..Limits::USUAL }).await;
    let mut silent = TcpStream::connect(served.at).await.expect("it listens");
    assert_eq!(heard(&mut silent).await, "");
    served.end().await;
}

#[tokio::test]
async fn streams_of_a_connection_are_bounded_and_the_next_waits() {
    let served = served(Limits { streams: 1, ..Limits::USUAL }).await;
    let stream = TcpStream::connect(served.at).await.expect("it listens");
    let hand = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (mut sender, connection) = hand.expect("h2 begins");
    let driver = tokio::spawn(connection);
    let mut ask = |path: &str| {
        let uri = format!("http://x{path}");
        sender.send_request(axum::http::Request::get(uri).body(String::new()).expect("it is a request"))
    };
    // After the first response, the client knows the stream limit.
    assert_eq!(timeout(LIMIT, ask("/")).await.expect("no timeout").expect("a response").status(), 200);
    let mut long = Box::pin(ask("/long"));
    assert!(timeout(Duration::from_millis(200), long.as_mut()).await.is_err(), "the request is still in flight");
    let mut next = Box::pin(ask("/"));
    assert!(timeout(Duration::from_millis(200), next.as_mut()).await.is_err(), "the second request waits");
    drop(long);
    assert_eq!(timeout(LIMIT, next).await.expect("no timeout").expect("a response").status(), 200);
    driver.abort();
    served.end().await;
}

/// An HTTP/2 client can acknowledge pings forever without reading its response.
#[tokio::test]
async fn who_does_not_take_an_answer_keeps_a_place_until_he_is_let_go() {
    let untaken = Duration::from_secs(1);
    let served = served(Limits { requests: 1, untaken, ..Limits::USUAL }).await;
    let stream = TcpStream::connect(served.at).await.expect("it listens");
    let mut client = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
    let hand = client.initial_stream_window_size(1).handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = hand.expect("h2 begins");
    let driver = tokio::spawn(connection);
    let ask = axum::http::Request::get("http://x/").body(String::new()).expect("it is a request");
    let unread = timeout(LIMIT, sender.send_request(ask)).await.expect("no timeout").expect("a response");
    let told = heard(&mut served.ask("/").await).await;
    assert!(told.contains("too many requests"), "an unread response keeps its request in flight: {told}");
    let ended = timeout(LIMIT, driver).await.expect("the client is disconnected in time");
    drop((ended, unread));
    let next = timeout(LIMIT, async { while !heard(&mut served.ask("/").await).await.contains("here") {} });
    next.await.expect("there is room again");
    served.end().await;
}

#[tokio::test]
async fn who_takes_a_large_answer_slowly_gets_it_whole() {
    let served = served(Limits { untaken: Duration::from_secs(5), ..Limits::USUAL }).await;
    let mut slow = served.ask("/large").await;
    let (mut bytes, mut read) = (vec![0; 256 << 10], 0);
    while read < LARGE_BYTES {
        let some = timeout(LIMIT, slow.read(&mut bytes)).await.expect("no timeout").expect("read");
        assert!(some > 0, "it ended after {read} bytes");
        read += some;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    served.end().await;
}

//~ LIMIT>TIMEOUT Served>TestServer served>server heard>receive told>response ask>request_path a_silent_connection_gives_way_to_a_new_one_and_one_with_a_request_does_not>idle_connection_is_evicted_but_busy_one_is_not requests_under_way_are_bounded_and_the_next_is_told_so>request_over_the_limit_gets_503 a_request_that_never_comes_whole_is_given_up>incomplete_request_times_out what_requests_have_sent_is_bounded_together_until_they_are_answered>total_request_bytes_are_limited who_does_not_take_an_answer_keeps_a_place_until_he_is_let_go>unread_response_holds_its_slot_until_disconnected who_takes_a_large_answer_slowly_gets_it_whole>slow_reader_gets_the_whole_response
