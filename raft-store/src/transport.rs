//! The interface for sending Raft RPCs to other nodes. The daemon and the tests implement it.

use std::{future::Future, pin::Pin, time::Duration};

use autoradio_machine::NodeId;
use bytes::Bytes;

/// The kind of a Raft RPC. The payload is opaque to the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RpcKind {
    /// Replicates log entries and the commit index.
    Append = 1,
    /// Requests a vote.
    Vote = 2,
    /// Sends a chunk of a snapshot to a follower.
    Snapshot = 3,
    /// Requests a vote during a leadership transfer. Voters grant it even though their leader is alive.
    TransferVote = 4,
    /// Asks a voter to take over leadership. The voter responds when the election is decided.
    TakeOver = 5,
    /// Requests a chunk of the newest snapshot, for a node whose own snapshot is corrupt.
    Fetch = 6,
    /// The leader's heartbeat. It is answered from memory and bypasses the log and the disk.
    Heartbeat = 7,
    /// Asks whether a voter would vote for the sender, before the sender starts an election.
    PreVote = 8,
}

/// An RPC could not be delivered or answered.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// There is no connection to the node. The caller may retry later.
    #[error("node {target:x} is unreachable: {reason}")]
    Unreachable {
        /// The node that was called.
        target: NodeId,
        /// The underlying error.
        reason: String,
    },
    /// No response arrived in time.
    #[error("node {target:x} did not respond within {timeout:?}")]
    Timeout {
        /// The node that was called.
        target: NodeId,
        /// The timeout that expired.
        timeout: Duration,
    },
}

/// A boxed future, as returned by the methods of trait objects.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Sends RPCs to other nodes. The daemon implements it with tonic, and tests implement it in memory.
pub trait Transport: Send + Sync + 'static {
    /// Sends `payload` to `target` at its peer address `addr` (`http://host:2380`), and waits for the response.
    fn call(
        &self,
        target: NodeId,
        addr: String,
        kind: RpcKind,
        payload: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>>;

    /// The measured round-trip time to `target`, or zero if it is unknown. It extends the timeouts, so it must be
    /// bounded.
    fn round_trip(&self, _target: NodeId) -> Duration {
        Duration::ZERO
    }
}
