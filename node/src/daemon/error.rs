//! Why a node did not start.

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use autoradio_cluster::{membership::JoinError, tls::TlsError};
use autoradio_machine::hex_id;
use autoradio_store::{ConsensusError, StoreError};

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The node is not a cluster member.
    #[error("this node is not part of a cluster yet; run: autoradio-node init, or autoradio-node join HOST")]
    NotInitialised,
    /// The node is already a cluster member.
    #[error("this node is a member of cluster {} already", hex_id(*.cluster_id))]
    AlreadyMember {
        /// The id of that cluster.
        cluster_id: u64,
    },
    /// The port is in use, or the address is not local.
    #[error("cannot listen on {addr} for {what}: {reason}; free the port, or choose another with {option}")]
    Listen {
        /// The address.
        addr: SocketAddr,
        /// The clients that the port serves.
        what: &'static str,
        /// The option that sets the address.
        option: &'static str,
        /// The cause and a suggested fix.
        reason: String,
    },
    /// Another process has locked the data directory.
    #[error("{holder} uses {dir} and did not exit within {waited:?}: stop it first, or choose another --data-dir")]
    FolderInUse {
        /// The data directory.
        dir: PathBuf,
        /// The process that holds the lock.
        holder: String,
        /// How long this process waited.
        waited: Duration,
    },
    /// The admin socket cannot be used.
    #[error("cannot listen on {path}: {reason}; see --admin-socket")]
    Socket {
        /// The path.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// The client port's certificates are unusable.
    #[error("cannot set up TLS on the client port: {0}; check --cert-file, --key-file and --trusted-ca-file")]
    Tls(#[from] TlsError),
    /// An IO error in the data directory.
    #[error("{dir}: {source}; {}", match source.kind() {
        std::io::ErrorKind::PermissionDenied => "run this as root, or choose another --data-dir",
        _ => "see --data-dir",
    })]
    DataDir {
        /// The data directory.
        dir: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The Raft log, a snapshot or the identity cannot be opened.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Raft failed to start.
    #[error("Raft did not start: {0}")]
    Consensus(#[from] ConsensusError),
    /// Two nodes ran with the same id.
    #[error("{0}")]
    DuplicateNodeId(String),
    /// Peers still run a release that this version cannot share a cluster with.
    #[error(
        "not starting, because a version of autoradio before 1.1.0 is running at {urls}: upgrade every node to \
         1.1.0 first; or stop all nodes, install this version on each, and start them (see \
         docs/operating/upgrades.md). This node's data is unchanged, and the old version can be started on it again"
    )]
    OldPeers { urls: String },
    /// The node's keys or certificates cannot be created or loaded.
    #[error(transparent)]
    Trust(#[from] autoradio_cluster::trust::TrustError),
    /// `--initial-cluster` lists TLS peers, which share no CA.
    #[error(
        "cannot create a TLS cluster from https:// URLs in --initial-cluster, because the nodes do not share a \
         CA yet; run autoradio-node init and radioctl token create on one node, then autoradio-node join on the \
         others"
    )]
    ListedTls,
    /// The cluster rejected this node.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// No listed member accepted this node in time.
    #[error(
        "cannot fetch cluster info from peer urls: none of [{urls}] accepted this node within {limit:?}; last error: {last}"
    )]
    JoinTimedOut {
        /// The peer URLs that were tried.
        urls: String,
        /// How long this node kept trying.
        limit: Duration,
        /// The last error.
        last: String,
    },
    /// `--initial-cluster` does not list this node.
    #[error("couldn't find local name \"{name}\" in the initial cluster configuration; see --initial-cluster")]
    NotListed {
        /// This node's name.
        name: String,
    },
    /// The system's random number generator failed.
    #[error("cannot get random numbers from the system: {0}")]
    Random(String),
    /// The daemon was stopped during startup.
    #[error("the daemon was stopped before the node had started")]
    Stopped,
    /// A subsystem failed to start.
    #[error("{part} did not start: {reason}")]
    Part {
        /// The subsystem's name.
        part: &'static str,
        /// The cause.
        reason: String,
    },
}
