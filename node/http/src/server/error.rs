//! Why the front failed.

/// Why the front let a connection go.
#[derive(Debug, thiserror::Error)]
pub enum FrontError {
    /// The other side is gone.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// The other side is too slow.
    #[error("{what} took too long")]
    Slow {
        /// What.
        what: &'static str,
    },
}
