//! The crate's error type.

use std::io;

use autoradio_media::UnplayableError;

/// An error that stops sending before the end of the input.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    /// The options are invalid.
    #[error("{0}")]
    Usage(String),
    /// Reading the file or pipe failed.
    #[error("cannot read the audio input: {0}")]
    Input(#[from] io::Error),
    /// The input is not in a supported audio format.
    #[error("cannot send the audio input: {0}")]
    Unplayable(#[from] UnplayableError),
    /// The node rejected the credentials.
    #[error(
        "{0} rejected the user name or password; reset the password with radioctl reset-password, or log in as a DJ with --user"
    )]
    Unauthorized(String),
    /// The DJ may not send now. The text is the node's message, which names the time slot.
    #[error("{0}")]
    OutsideSlot(String),
    /// The mount does not exist.
    #[error("{0} has no such mount; create it with radioctl create-mount")]
    NoMount(String),
    /// Another source holds the mount.
    #[error("another source is sending to the mount; disconnect it with radioctl source kick")]
    InUse,
    /// The node does not know this version of the sender protocol.
    #[error("{0} is too old for radioctl send; upgrade autoradio-node there, or connect the encoder to it directly")]
    TooOld(String),
    /// The node ended the stream and gave a reason.
    #[error("{node} ended the stream: {why}")]
    Ended {
        /// The node's name.
        node: String,
        /// The reason that the node gave.
        why: String,
    },
    /// The end of the input could not be delivered in time.
    #[error("could not send the last {:.1} s of audio: {why}", *.behind_ms as f64 / 1e3)]
    Unsent {
        /// The duration of the unsent audio.
        behind_ms: u64,
        /// The last connection error.
        why: String,
    },
}
