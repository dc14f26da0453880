//! Why sending ends before its input does.

use std::io;

use autoradio_media::Unplayable;

/// Why sending ends before its input does.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    /// What was given makes no sense.
    #[error("{0}")]
    Usage(String),
    /// The file or the pipe.
    #[error("the input cannot be read: {0}")]
    Input(#[from] io::Error),
    /// What is in it.
    #[error("the input cannot be sent: {0}")]
    Unplayable(#[from] Unplayable),
    /// The login.
    #[error("{0} does not take this user and password; radioctl reset-password makes a new one, --user names a dj")]
    NotAllowed(String),
    /// The mount.
    #[error("{0} knows no such mount; radioctl create-mount makes it")]
    NoMount(String),
    /// Somebody else.
    #[error("another source is sending to the mount; radioctl source kick cuts it off")]
    InUse,
    /// The node's version.
    #[error("{0} takes no numbered frames; upgrade autoradio-node there, or let the encoder send to it directly")]
    TooOld(String),
    /// The node's last word.
    #[error("{node} has ended it: {why}")]
    Ended {
        /// Its name.
        node: String,
        /// What it said.
        why: String,
    },
    /// The input's end.
    #[error("no node took the last {:.1} s: {why}", *.behind_ms as f64 / 1e3)]
    Unsent {
        /// How long it plays.
        behind_ms: u64,
        /// What was in the way last.
        why: String,
    },
}
