//! The errors of this crate.

use std::io;

use autoradio_machine::library::TrackId;
use autoradio_runtime::child::FfmpegError;

/// Why a segment cannot be prepared.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PlayoutError {
    /// Other tracks may work.
    #[error("{1}")]
    Track(TrackId, String),
    #[error(transparent)]
    Encoder(#[from] FfmpegError),
    #[error("ffmpeg produced frames that do not fit the stream; use ffmpeg 5.1 or later")]
    Frames,
    #[error("ffmpeg hung, and was stopped; check this server's CPU load")]
    Stuck,
    #[error("{0}; check the disk of the data folder")]
    Disk(#[from] io::Error),
    #[error("another server failed: {0}")]
    Peer(String),
}
