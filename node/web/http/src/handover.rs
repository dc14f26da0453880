//! Hands listeners and sources over to the next process during an upgrade (`docs/architecture/http.md`).
//!
//! The next process may run a different version. The saved state is MessagePack with field names, so a new field needs
//! `#[serde(default)]` and a renamed field needs `#[serde(alias)]`. Each mount and connection is encoded separately, so
//! that an unreadable entry does not affect the others.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{SocketAddr, TcpListener},
    os::fd::{AsFd, OwnedFd},
    sync::Mutex,
    time::Duration,
};

use autoradio_machine::{Catalog, MountName, Revision};
use autoradio_placement::reports::listener_keys::ListenerKeys;
use autoradio_stream::logs::{ListenerHandle, MountLogs};
use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

/// How long requests in flight get to finish, or to become listeners or sources. Existing streams are served meanwhile.
const REQUEST_DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a handover checks whether the requests in flight have finished.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a handover waits for listeners and sources to park, that is, to stop and save their state. Each task only
/// needs to be scheduled once to do so.
const PARK_TIMEOUT: Duration = Duration::from_secs(3);
const UNPOISONED: &str = "the handover locks are not poisoned";

/// Whether a connection sends or receives audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// A connection that sends a stream. Sources sort before listeners, so that they are kept if not all connections
    /// can be handed over.
    Source,
    /// A connection that receives a mount's stream.
    Listener,
}

/// The saved state of one connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Connection {
    pub(crate) role: Role,
    pub(crate) mount: MountName,
    pub(crate) state: Bytes,
}

/// The state that is handed over: listeners, sources, and the logs of their mounts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct HandoverState {
    /// The store's revision at the handover. A catalog from an earlier revision may not contain the saved mounts.
    pub revision: Revision,
    pub(crate) mounts: BTreeMap<MountName, Bytes>,
    pub(crate) connections: Vec<Connection>,
    /// The keys of the listener history. With new ones, a single node would count its listeners twice.
    #[serde(default)]
    pub listener_keys: ListenerKeys,
    /// The connections' sockets, in the same order as `connections`.
    #[serde(skip)]
    pub sockets: Vec<OwnedFd>,
    /// The listening sockets. New clients wait in the sockets' backlog until the next process accepts them. The next
    /// process removes the sockets for its configured addresses from this list, so only the sockets of extra ports
    /// remain.
    #[serde(skip)]
    pub listening: Vec<(SocketAddr, OwnedFd)>,
}

impl HandoverState {
    /// The number of saved connections with this role.
    #[must_use]
    pub fn count(&self, role: Role) -> usize {
        self.connections.iter().filter(|connection| connection.role == role).count()
    }
}

/// A connection whose task has stopped for the handover.
pub(crate) struct ParkedConnection {
    pub(crate) connection: Connection,
    pub(crate) socket: OwnedFd,
    /// Keeps the mount's chunks in memory. Without this handle, the chunks would be dropped as soon as the mount has no
    /// listeners.
    pub(crate) _listening: Option<ListenerHandle>,
}

/// Pauses this node's connections and collects them for the next process.
#[derive(Default)]
pub struct Handover {
    /// Cancelled when the node stops accepting connections. New clients wait in the backlog.
    pub(crate) closed: CancellationToken,
    /// Cancelled when listeners and sources must stop and save their state for the next process.
    pub frozen: CancellationToken,
    requests: TaskTracker,
    streams: TaskTracker,
    parked: Mutex<Vec<ParkedConnection>>,
    listening: Mutex<Vec<(SocketAddr, OwnedFd)>>,
}

impl Handover {
    /// Returns a token that marks a request as in flight. A handover waits for these tokens to be dropped.
    pub(crate) fn request(&self) -> TaskTrackerToken {
        self.requests.token()
    }

    /// Returns a token for a listener or source. The connection holds the token until it ends or pauses for the
    /// handover.
    pub fn stream(&self) -> TaskTrackerToken {
        self.streams.token()
    }

    /// Runs `work` until it completes or the handover begins.
    pub async fn until_begun(&self, work: impl Future<Output = ()>) {
        self.closed.run_until_cancelled(work).await;
    }

    /// Keeps a port open for the next process.
    pub(crate) fn keep_open(&self, listener: &TcpListener) {
        match listener.local_addr().and_then(|address| Ok((address, listener.as_fd().try_clone_to_owned()?))) {
            Ok(socket) => self.listening.lock().expect(UNPOISONED).push(socket),
            Err(error) => {
                tracing::warn!(%error, "cannot hand over a listening socket; its port is closed until the next process opens it")
            }
        }
    }

    pub(crate) fn park(&self, parked: ParkedConnection) {
        self.parked.lock().expect(UNPOISONED).push(parked);
    }

    /// Pauses all listeners and sources, and saves their state for the next process. The node must stop afterwards.
    ///
    /// # Errors
    /// A mount's state could not be serialized.
    pub async fn collect(&self, logs: MountLogs, catalog: impl FnOnce() -> Catalog) -> io::Result<HandoverState> {
        self.closed.cancel();
        let deadline = Instant::now() + REQUEST_DRAIN_TIMEOUT;
        while self.requests.len() > self.streams.len() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        self.frozen.cancel();
        self.streams.close();
        if timeout(PARK_TIMEOUT, self.streams.wait()).await.is_err() {
            tracing::warn!(
                connections = self.streams.len(),
                "some connections did not pause for the handover within {PARK_TIMEOUT:?} and will be closed"
            );
        }
        let (parked, revision) = (std::mem::take(&mut *self.parked.lock().expect(UNPOISONED)), catalog().revision);
        let saved = tokio::task::spawn_blocking(move || save(parked, &logs, revision)).await??;
        Ok(HandoverState { listening: std::mem::take(&mut *self.listening.lock().expect(UNPOISONED)), ..saved })
    }
}

fn save(mut parked: Vec<ParkedConnection>, logs: &MountLogs, revision: Revision) -> io::Result<HandoverState> {
    let names: BTreeSet<_> = parked.iter().map(|parked| &parked.connection.mount).collect();
    let in_use: Vec<_> = names.into_iter().filter_map(|name| logs.get(name)).collect();
    autoradio_stream::shrink_for_handover(&in_use);
    let mounts =
        in_use.iter().map(|live| Ok((live.name().clone(), encode(&live.save())?))).collect::<io::Result<_>>()?;
    parked.sort_by_key(|parked| parked.connection.role);
    let (connections, sockets) = parked.into_iter().map(|parked| (parked.connection, parked.socket)).unzip();
    Ok(HandoverState { revision, mounts, connections, sockets, ..HandoverState::default() })
}

/// Serializes a value for the next process.
///
/// # Errors
/// The value cannot be represented in MessagePack.
pub fn encode(value: &impl Serialize) -> io::Result<Bytes> {
    rmp_serde::to_vec_named(value).map(Bytes::from).map_err(io::Error::other)
}

/// Deserializes a value that the previous process saved.
///
/// # Errors
/// The previous version used an incompatible format.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    rmp_serde::from_slice(bytes).map_err(io::Error::other)
}
