//! Writes recorded frames as one seekable audio or video file, for `radioctl recording get` and the HTTP API.
//!
//! Read [`Download`] first. Its methods block on temporary files and on ffmpeg.

mod convert;
mod download;
mod error;
mod part;
#[cfg(test)]
mod tests;
mod video_file;
mod video_stream;

pub use download::{Download, Written};
pub use error::DownloadError;
