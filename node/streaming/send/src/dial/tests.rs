//! Tests the choice of node, with servers that respond late, incorrectly or not at all.

use std::{cell::Cell, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep_until},
};

use super::*;

#[derive(Clone, Copy)]
enum Server {
    /// Responds after a stall of this many milliseconds, and accepts the stream.
    Node(u64),
    /// Accepts the request, and closes the connection without a report.
    Lagging,
    /// A frozen process: the kernel accepts connections, but the server never responds.
    Frozen,
    Router,
    /// Responds to probes, and takes this many milliseconds to accept the stream.
    Slow(u64),
    /// Freezes when it receives the source request.
    Dying,
}

impl Server {
    async fn respond(self, stream: TcpStream, began: Instant, was_asked: &Cell<bool>) -> io::Result<()> {
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await? > 0 {}
        if let Self::Node(stall_ms) = self {
            sleep_until(began + Duration::from_millis(stall_ms)).await;
        }
        was_asked.set(was_asked.get() || head.starts_with("PUT"));
        if let (Self::Slow(admission_ms), true) = (self, head.starts_with("PUT")) {
            sleep(Duration::from_millis(admission_ms)).await;
        }
        let response = match self {
            Self::Dying if was_asked.get() => std::future::pending().await,
            Self::Frozen => std::future::pending().await,
            Self::Router => "HTTP/1.0 200 OK\r\nServer: router\r\n\r\n",
            _ if head.starts_with("OPTIONS") => "HTTP/1.0 204 No Content\r\nServer: autoradio\r\n\r\n",
            Self::Lagging => "HTTP/1.1 101 Switching Protocols\r\n\r\n",
            Self::Node(_) | Self::Slow(_) | Self::Dying => "HTTP/1.1 101 Switching Protocols\r\n\r\n{}\n",
        };
        stream.write_all(response.as_bytes()).await
    }

    async fn serve(self, listener: TcpListener, began: Instant) {
        let was_asked = Cell::new(false);
        let mut connections = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => connections.push(self.respond(accepted.unwrap().0, began, &was_asked)),
                Some(_abandoned_probe) = connections.next() => {}
            }
        }
    }
}

/// Dials servers whose host names are their indexes. Returns the host that accepted the stream, and the number of
/// requests.
async fn dial(servers: &[Server], round_trip_ms: u64, is_link_silent: bool) -> (Result<String, DialError>, u64) {
    let (began, mut nodes, mut serving) = (Instant::now(), Vec::new(), FuturesUnordered::new());
    for (index, server) in servers.iter().enumerate() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        nodes.push(Address { host: index.to_string(), at: listener.local_addr().unwrap() });
        serving.push(server.serve(listener, began));
    }
    let options = Options::new("/live", "a", ("source".into(), "secret".into()), Vec::new()).unwrap();
    let dialer = Dialer { round_trip: RoundTrip(Duration::from_millis(round_trip_ms)), ..Dialer::new(options.into()) };
    tokio::select! {
        dialed = dialer.clone().dial(nodes, StreamInfo::default(), is_link_silent) => {
            (dialed.map(|(link, _)| link.address.host), dialer.requests())
        }
        _ = serving.next() => unreachable!("servers do not end"),
    }
}

#[tokio::test]
async fn frozen_node_is_not_asked_and_a_foreign_server_is_not_fatal() {
    let (result, requests) = dial(&[Server::Frozen, Server::Router], 0, false).await;
    assert!(matches!(result, Err(DialError::Unreachable(_))), "{result:?}");
    assert_eq!(requests, 1);
}

#[tokio::test]
async fn silent_node_is_left_when_another_responds() {
    let (result, requests) = dial(&[Server::Frozen, Server::Node(0)], 0, true).await;
    assert_eq!((result.unwrap().as_str(), requests), ("1", 1));
}

#[tokio::test]
async fn node_is_kept_when_all_respond_after_a_stall() {
    let (result, requests) = dial(&[Server::Node(1_200), Server::Node(1_000), Server::Node(1_000)], 500, true).await;
    assert_eq!((result.unwrap().as_str(), requests), ("0", 1));
}

#[tokio::test]
async fn node_that_lags_is_followed_by_the_next() {
    let (result, requests) = dial(&[Server::Lagging, Server::Node(0)], 500, false).await;
    assert_eq!((result.unwrap().as_str(), requests), ("1", 2));
}

#[tokio::test]
async fn node_that_dies_during_admission_is_left_before_the_timeout() {
    let (result, requests) = dial(&[Server::Dying, Server::Lagging], 500, false).await;
    assert!(matches!(&result, Err(DialError::Busy(why)) if why == "0: stopped responding"), "{result:?}");
    assert_eq!(requests, 2);
}

#[tokio::test]
async fn slow_admission_is_awaited_while_the_node_responds() {
    let (result, requests) = dial(&[Server::Slow(2_000), Server::Node(0)], 500, false).await;
    assert_eq!((result.unwrap().as_str(), requests), ("0", 1));
}

#[tokio::test]
async fn addresses_beyond_the_first_round_are_probed() {
    let servers = [[Server::Frozen; 9].as_slice(), &[Server::Node(0)]].concat();
    assert_eq!(dial(&servers, 0, false).await.0.unwrap(), "9");
}
