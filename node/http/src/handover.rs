//! Listeners and sources on their way from this process to the next one (`docs/design.md`, “Upgrades”).
//!
//! What is saved is read by another version. It is MessagePack with the names of fields, each mount and connection by itself: a new
//! field needs `#[serde(default)]`, a renamed one `#[serde(alias)]`, and what cannot be read costs only its own connection.

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, TcpListener},
    os::fd::{AsFd, OwnedFd},
    sync::Mutex,
    time::Duration,
};

use autoradio_machine::{Catalog, MountName, Revision};
use autoradio_stream::logs::{Listening, OnAir};
use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

/// How long those who have just connected are given to get their page, or to become listeners and sources. All others are served
/// meanwhile.
const OPENING_LIMIT: Duration = Duration::from_secs(2);
/// How often that is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// How long listeners and sources are given to stand still: they only need a turn of the processor.
const PARK_LIMIT: Duration = Duration::from_secs(3);
const UNPOISONED: &str = "nothing panics while it holds the list";

/// What a connection is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// First, for where there is no room for all.
    Source,
    /// A listener.
    Listener,
}

/// What the next process needs to know of a connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Connection {
    pub(crate) role: Role,
    pub(crate) mount: MountName,
    pub(crate) state: Bytes,
}

/// Listeners and sources, and the logs of their mounts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Saved {
    /// The store's revision then: a catalog from before may lack their mounts.
    pub revision: Revision,
    pub(crate) mounts: BTreeMap<MountName, Bytes>,
    pub(crate) connections: Vec<Connection>,
    /// In the order of the connections.
    #[serde(skip)]
    pub sockets: Vec<OwnedFd>,
    /// Where newcomers wait for the next process.
    #[serde(skip)]
    pub listening: Vec<(SocketAddr, OwnedFd)>,
}

impl Saved {
    /// How many of this kind there are.
    #[must_use]
    pub fn count(&self, role: Role) -> usize {
        self.connections.iter().filter(|connection| connection.role == role).count()
    }
}

/// A connection that stands still.
pub(crate) struct Parked {
    pub(crate) connection: Connection,
    pub(crate) socket: OwnedFd,
    /// Chunks are kept only while somebody listens.
    pub(crate) _listening: Option<Listening>,
}

/// Brings this node's connections to a standstill, and collects them.
#[derive(Default)]
pub struct Handover {
    /// Nobody is accepted any more: newcomers wait in the backlog.
    pub(crate) closed: CancellationToken,
    /// Listeners and sources are to park.
    pub frozen: CancellationToken,
    requests: TaskTracker,
    streams: TaskTracker,
    parked: Mutex<Vec<Parked>>,
    listening: Mutex<Vec<(SocketAddr, OwnedFd)>>,
}

impl Handover {
    /// Counts a request while it is served.
    pub(crate) fn request(&self) -> TaskTrackerToken {
        self.requests.token()
    }

    /// Counts a request that has become a listener or a source, until it has ended or parked.
    pub(crate) fn stream(&self) -> TaskTrackerToken {
        self.streams.token()
    }

    /// Does something, unless or until the hand-over begins.
    pub async fn until_begun(&self, work: impl Future<Output = ()>) {
        self.closed.run_until_cancelled(work).await;
    }

    /// Keeps a port open for the next process.
    pub(crate) fn keep_open(&self, listener: &TcpListener) {
        match listener.local_addr().and_then(|address| Ok((address, listener.as_fd().try_clone_to_owned()?))) {
            Ok(socket) => self.listening.lock().expect(UNPOISONED).push(socket),
            Err(error) => tracing::warn!(%error, "a port is closed until the next process opens it"),
        }
    }

    pub(crate) fn park(&self, parked: Parked) {
        self.parked.lock().expect(UNPOISONED).push(parked);
    }

    /// Takes listeners and sources away from this node, which has to stop then.
    ///
    /// # Errors
    /// Their mounts could not be written down.
    pub async fn collect(&self, on_air: OnAir, catalog: impl FnOnce() -> Catalog) -> io::Result<Saved> {
        self.closed.cancel();
        let deadline = Instant::now() + OPENING_LIMIT;
        while self.requests.len() > self.streams.len() && Instant::now() < deadline {
            sleep(LOOK_EVERY).await;
        }
        self.frozen.cancel();
        self.streams.close();
        if timeout(PARK_LIMIT, self.streams.wait()).await.is_err() {
            tracing::warn!(
                connections = self.streams.len(),
                "some did not stand still in {PARK_LIMIT:?}, and are ended"
            );
        }
        let (parked, revision) = (std::mem::take(&mut *self.parked.lock().expect(UNPOISONED)), catalog().revision);
        let saved = tokio::task::spawn_blocking(move || save(parked, &on_air, revision)).await??;
        Ok(Saved { listening: std::mem::take(&mut *self.listening.lock().expect(UNPOISONED)), ..saved })
    }
}

fn save(mut parked: Vec<Parked>, on_air: &OnAir, revision: Revision) -> io::Result<Saved> {
    let mut mounts = BTreeMap::new();
    for live in parked.iter().filter_map(|parked| on_air.get(&parked.connection.mount)) {
        if !mounts.contains_key(live.name()) {
            mounts.insert(live.name().clone(), encode(&live.save())?);
        }
    }
    parked.sort_by_key(|parked| parked.connection.role);
    let (connections, sockets) = parked.into_iter().map(|parked| (parked.connection, parked.socket)).unzip();
    Ok(Saved { revision, mounts, connections, sockets, listening: Vec::new() })
}

/// Writes something down for the next process.
///
/// # Errors
/// It is no plain data.
pub fn encode(value: &impl Serialize) -> io::Result<Bytes> {
    rmp_serde::to_vec_named(value).map(Bytes::from).map_err(io::Error::other)
}

/// Reads what the process before wrote down.
///
/// # Errors
/// Its version wrote something else.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    rmp_serde::from_slice(bytes).map_err(io::Error::other)
}
