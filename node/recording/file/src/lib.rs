//! Writes recorded frames as one seekable audio file, for `radioctl recording get` and the HTTP API.
//!
//! Read [`Download`] first. Its methods block on temporary files and on ffmpeg.

mod convert;
mod download;
mod error;
#[cfg(test)]
mod tests;

pub use download::{Download, Written};
pub use error::DownloadError;
