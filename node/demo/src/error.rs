//! The demo's errors.

/// Why the demo failed.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// A node's runtime could not be created.
    #[error("cannot start a node's threads: {0}")]
    Runtime(std::io::Error),
    /// A node did not start.
    #[error("{node} cannot be started: {reason}")]
    Start {
        /// The node's name.
        node: String,
        /// The cause.
        reason: String,
    },
    /// A port is unavailable.
    #[error("the demo needs the ports 8700 to 8722 of 127.0.0.1, but cannot bind {addr}: {reason}")]
    Port {
        /// The first unavailable address.
        addr: std::net::SocketAddr,
        /// The cause.
        reason: String,
    },
    /// The nodes' data directory could not be created.
    #[error("cannot create a temporary directory: {0}")]
    Folder(std::io::Error),
    /// The terminal could not be set up or written to.
    #[error("the terminal cannot be used: {0}")]
    Terminal(std::io::Error),
    /// An admin request failed.
    #[error("a request to the demo cluster failed: {0}")]
    Admin(String),
    /// Too many nodes are dead for a change.
    #[error("the cluster has no majority; press r to restart the dead nodes")]
    NoMajority,
    /// The station needs ffmpeg.
    #[error(transparent)]
    Ffmpeg(#[from] autoradio_runtime::child::FfmpegError),
    /// The station did not start.
    #[error("it did not go on air in time; see the console for the reason")]
    StationTimeout,
}

impl DemoError {
    #[allow(clippy::needless_pass_by_value, reason = "for map_err")]
    pub(crate) fn refused(status: tonic::Status) -> Self {
        Self::Admin(status.message().to_owned())
    }
}
