//! The demo's listener: plays a mount from one node and tallies its bytes.

use std::{
    io::ErrorKind,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use autoradio_runtime::backoff::jittered;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};

use super::{
    encoder::NodeRotation,
    player::{Playback, Player},
    tally::{Counts, Tally},
};

/// Timeout for connecting and for the response. The mount may have to go on air first.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before reconnecting.
const RECONNECT: Duration = Duration::from_millis(500);
/// Maximum size of a response head.
const MAX_HEAD: usize = 16 * 1024;

/// Measures the stream that a listener receives.
pub trait Meter {
    /// Called at the start of each connection.
    fn connected(&mut self);
    /// Processes the next bytes of the stream.
    fn receive(&mut self, bytes: &[u8]);
}

impl Meter for Tally {
    fn connected(&mut self) {
        self.reconnected();
    }

    fn receive(&mut self, bytes: &[u8]) {
        self.receive(bytes);
    }
}

impl Meter for Player {
    fn connected(&mut self) {
        self.restart(Instant::now());
    }

    fn receive(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.add(bytes.len(), Instant::now());
        }
    }
}

/// A listener's statistics, shared with the table that displays them. Cheap to clone.
#[derive(Debug)]
pub struct ListenerStats<M = Tally>(Arc<Mutex<State<M>>>);

impl<M> Clone for ListenerStats<M> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

#[derive(Debug)]
struct State<M> {
    meter: M,
    connections: u64,
    /// The node that the listener is connected to.
    node: Option<SocketAddr>,
}

impl ListenerStats {
    /// The audio received, lost and repeated, and the number of connections.
    #[must_use]
    pub fn counts(&self) -> (Counts, u64) {
        let state = self.lock();
        (state.meter.counts(), state.connections)
    }
}

impl ListenerStats<Player> {
    /// What was heard so far, and the number of connections.
    pub(crate) fn playback(&self) -> (Playback, u64) {
        let state = self.lock();
        (state.meter.playback(Instant::now()), state.connections)
    }
}

impl<M: Meter> ListenerStats<M> {
    /// Statistics of a listener that has not connected yet.
    #[must_use]
    pub fn new(meter: M) -> Self {
        Self(Arc::new(Mutex::new(State { meter, connections: 0, node: None })))
    }

    /// The node that the listener is connected to.
    #[must_use]
    pub fn node(&self) -> Option<SocketAddr> {
        self.lock().node
    }

    fn connected(&self, node: SocketAddr) {
        let mut state = self.lock();
        state.meter.connected();
        state.connections += 1;
        state.node = Some(node);
    }

    fn receive(&self, bytes: &[u8]) {
        self.lock().meter.receive(bytes);
    }

    fn lock(&self) -> MutexGuard<'_, State<M>> {
        self.0.lock().expect("the lock is not poisoned")
    }
}

/// Listens on the first node that serves the mount, until the task is dropped. If that node dies, tries the next, as a
/// player does with a playlist.
pub async fn listen(nodes: Vec<SocketAddr>, mount: String, stats: ListenerStats<impl Meter>) {
    let mut rotation = NodeRotation::new(nodes);
    while let Some(node) = rotation.next_node() {
        if let Err(error) = listen_once(node, &mount, &stats).await {
            tracing::debug!(mount, %node, %error, "the listener's connection ended");
            // A 404 before the first connection means that the encoder has not started yet, so retry this node. The
            // next node will become the origin, which the demo kills.
            if error.kind() == ErrorKind::NotFound && stats.lock().connections == 0 {
                rotation.retry(node);
            }
        }
        if stats.lock().node.take().is_some() {
            rotation.disconnected(node);
        }
        sleep(jittered(RECONNECT)).await;
    }
}

async fn listen_once(node: SocketAddr, mount: &str, stats: &ListenerStats<impl Meter>) -> std::io::Result<()> {
    let timed_out = |_| std::io::Error::from(std::io::ErrorKind::TimedOut);
    let mut stream = timeout(IO_TIMEOUT, TcpStream::connect(node)).await.map_err(timed_out)??;
    // `/_stream` is never redirected, so the listener stays on this node.
    let head = format!("GET /_stream{mount} HTTP/1.0\r\nHost: {node}\r\nUser-Agent: autoradio-demo\r\n\r\n");
    timeout(IO_TIMEOUT, stream.write_all(head.as_bytes())).await.map_err(timed_out)??;
    let mut head = Vec::new();
    let audio = loop {
        let mut chunk = [0; 4_096];
        let length = timeout(IO_TIMEOUT, stream.read(&mut chunk)).await.map_err(timed_out)??;
        head.extend_from_slice(chunk.get(..length).unwrap_or_default());
        if let Some(end) = head.windows(4).position(|four| four == b"\r\n\r\n") {
            break head.split_off(end + 4);
        }
        if length == 0 || head.len() > MAX_HEAD {
            return Err(std::io::Error::other("no response"));
        }
    };
    let first = String::from_utf8_lossy(&head);
    let refused = |kind| std::io::Error::new(kind, format!("answered {:?}", first.lines().next().unwrap_or_default()));
    match first.split(' ').nth(1) {
        Some("200") => {}
        Some("404") => return Err(refused(ErrorKind::NotFound)),
        _ => return Err(refused(ErrorKind::Other)),
    }
    stats.connected(node);
    stats.receive(&audio);
    let mut chunk = vec![0; 16 * 1024];
    loop {
        // No timeout: the node keeps listeners connected while the mount has no source.
        match stream.read(&mut chunk).await? {
            0 => return Ok(()),
            length => stats.receive(chunk.get(..length).unwrap_or_default()),
        }
    }
}
