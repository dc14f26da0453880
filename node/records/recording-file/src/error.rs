//! The errors of a download.

use std::io;

use autoradio_media::file::NotAudio;
use autoradio_text::Action;

/// Why a recording could not be written as one file.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The recording has several audio tracks or an unknown codec.
    #[error("{0}; add --raw to get the stream as it was broadcast")]
    NotAudio(#[from] NotAudio),
    /// The range holds no audio.
    #[error("no audio was recorded in this time{}", Action::ListRecordings)]
    Empty,
    /// A temporary file could not be used.
    #[error("cannot use a temporary file: {0}; set TMPDIR to a folder with room for the recording")]
    Spool(#[source] io::Error),
    /// The audio format changes, and ffmpeg could not join the parts.
    #[error(
        "the audio format changes in this recording, and ffmpeg could not convert it: {0}; \
         with --raw, you get the stream as it was broadcast"
    )]
    Convert(#[source] io::Error),
    /// ffmpeg could not write a video file.
    #[error("ffmpeg could not write the video file: {0}; with --raw, you get the stream as it was broadcast")]
    Video(#[source] io::Error),
    /// The output could not be written.
    #[error("cannot write the output: {0}")]
    Output(#[source] io::Error),
}
