//! The demo's encoder. It sends the audio loop to one node in real time, and switches to another node if that node
//! dies.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_runtime::backoff::jittered;
use data_encoding::BASE64;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::audio_loop::AudioLoop;

/// Timeout for connecting, reading the response, or one write.
const IO_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before trying the next node. Real encoders wait a second or more. This delay is shorter so that the demo
/// measures the cluster's failover time, not the encoder's.
const RECONNECT: Duration = Duration::from_millis(200);
/// Duration of the audio sent per write. It is short enough that listeners do not notice the batching.
const BATCH: Duration = Duration::from_millis(100);

/// A source client that sends the demo's audio loop to one mount.
#[derive(Clone, Debug)]
pub struct Encoder {
    /// The audio to send.
    pub sound: AudioLoop,
    /// The mount.
    pub mount: String,
    /// The source's name and password.
    pub login: (String, String),
    /// The nodes' HTTP addresses, in order of preference. Each is tried until one accepts the source.
    pub nodes: Vec<SocketAddr>,
    /// Counters that the encoder updates.
    pub progress: Arc<Progress>,
}

/// An encoder's counters.
#[derive(Debug, Default)]
pub struct Progress {
    /// Audio bytes written to a connection.
    pub sent_bytes: AtomicU64,
    /// Connections that a node accepted.
    pub connections: AtomicU64,
}

impl Encoder {
    /// Encodes until the task is dropped.
    pub async fn run(self) {
        let mut index = 0;
        let mut rotation = NodeRotation::new(self.nodes.clone());
        // Like a real encoder, use a new Ogg serial for each connection.
        for serial in 0x00a0_d100_u32.. {
            let Some(node) = rotation.next_node() else { return };
            let before = self.progress.connections.load(Ordering::Relaxed);
            if let Err(error) = self.send(node, serial, &mut index).await {
                tracing::debug!(mount = self.mount, %node, %error, "the encoder's connection broke");
            }
            if self.progress.connections.load(Ordering::Relaxed) > before {
                rotation.disconnected(node);
            }
            sleep(jittered(RECONNECT)).await;
        }
    }

    /// Sends over one connection. `index` is the next chunk that has not been sent yet.
    async fn send(&self, node: SocketAddr, serial: u32, index: &mut usize) -> std::io::Result<()> {
        let mut stream = with_timeout(TcpStream::connect(node)).await?;
        with_timeout(stream.write_all(self.head(node).as_bytes())).await?;
        let mut response = [0; 256];
        let length = with_timeout(stream.read(&mut response)).await?;
        let response = String::from_utf8_lossy(response.get(..length).unwrap_or_default());
        if response.split(' ').nth(1) != Some("200") {
            return Err(std::io::Error::other(format!("answered {:?}", response.lines().next().unwrap_or_default())));
        }
        self.progress.connections.fetch_add(1, Ordering::Relaxed);
        for header in self.sound.headers(serial) {
            with_timeout(stream.write_all(&header)).await?;
        }
        let began = Instant::now();
        let mut sent = 0_u64;
        loop {
            let mut batch = Vec::new();
            let mut chunks = 0;
            while chunks == 0 || self.sound.chunk_duration() * (chunks + 1) <= BATCH {
                batch.extend_from_slice(&self.sound.chunk(
                    *index + usize::try_from(chunks).unwrap_or_default(),
                    sent,
                    serial,
                ));
                chunks += 1;
                sent += 1;
            }
            with_timeout(stream.write_all(&batch)).await?;
            *index = (*index + usize::try_from(chunks).unwrap_or_default()) % self.sound.len().max(1);
            let size = u64::try_from(batch.len()).unwrap_or_default();
            self.progress.sent_bytes.fetch_add(size, Ordering::Relaxed);
            // Pace by stream time, so that there is no drift. The write timeout detects a hung node.
            let due = began
                + Duration::from_micros(
                    sent * u64::try_from(self.sound.chunk_duration().as_micros()).unwrap_or_default(),
                );
            let mut byte = [0; 1];
            tokio::select! {
                () = sleep_until(due) => {}
                read = stream.read(&mut byte) => match read? {
                    0 => return Err(std::io::Error::other("the node closed the connection")),
                    _ => sleep_until(due).await,
                },
            }
        }
    }

    fn head(&self, node: SocketAddr) -> String {
        let (user, password) = &self.login;
        let login = BASE64.encode(format!("{user}:{password}").as_bytes());
        format!(
            "SOURCE {} HTTP/1.0\r\nHost: {node}\r\nAuthorization: Basic {login}\r\nUser-Agent: autoradio-demo\r\n\
             Content-Type: {}\r\nice-name: autoradio demo\r\n\r\n",
            self.mount,
            self.sound.form.content_type(),
        )
    }
}

/// Chooses the next node to try. Each round tries every node once in order of preference, except that a node that just
/// failed comes last.
#[derive(Debug)]
pub struct NodeRotation {
    nodes: Vec<SocketAddr>,
    left: VecDeque<SocketAddr>,
}

impl NodeRotation {
    /// `nodes` are in order of preference.
    pub fn new(nodes: Vec<SocketAddr>) -> Self {
        Self { nodes, left: VecDeque::new() }
    }

    /// The next node, or `None` if the list is empty.
    pub fn next_node(&mut self) -> Option<SocketAddr> {
        if self.left.is_empty() {
            self.left.extend(&self.nodes);
        }
        self.left.pop_front()
    }

    /// Makes `node` the next one to try.
    pub fn retry(&mut self, node: SocketAddr) {
        self.left.push_front(node);
    }

    /// Records that an established connection to `node` has ended.
    pub fn disconnected(&mut self, node: SocketAddr) {
        self.left = self.nodes.iter().copied().filter(|other| *other != node).chain([node]).collect();
    }
}

async fn with_timeout<T>(io: impl Future<Output = std::io::Result<T>>) -> std::io::Result<T> {
    timeout(IO_TIMEOUT, io).await.map_err(|_| std::io::Error::from(std::io::ErrorKind::TimedOut))?
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: after two of three nodes died in turn, the third was never tried and the stream stayed silent.
    #[test]
    fn every_node_is_tried_the_best_first() {
        let [a, b, c] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let mut rotation = NodeRotation::new(vec![a, b, c]);
        let mut next = |disconnected: Option<SocketAddr>| {
            disconnected.into_iter().for_each(|node| rotation.disconnected(node));
            rotation.next_node().unwrap()
        };
        assert_eq!([next(None), next(Some(a)), next(None), next(None)], [a, b, c, a]);
        assert_eq!([next(Some(b)), next(None), next(None), next(None)], [a, c, b, a], "and again from the beginning");
        assert_eq!(NodeRotation::new(Vec::new()).next_node(), None);
    }
}
