//! The HTTP server's error type.

/// Why the server closed a connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    /// The connection failed, or the client closed it.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// The client was too slow.
    #[error("{what} took too long")]
    TimedOut {
        /// The step that timed out.
        what: &'static str,
    },
}
