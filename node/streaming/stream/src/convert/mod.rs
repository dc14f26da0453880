//! Converts a live source to its mount's format with ffmpeg (`--convert-sources`), and levels DJs (`--level-djs`).
//!
//! `rules` decides whether a source needs conversion. A `Converter` takes the source's frames and titles, and returns
//! them in the mount's format. The pump places it between the source's parser and the playout regulator. A
//! transcoding mount uses one too, if its node transcodes with ffmpeg.

mod converter;
mod encoding_choice;
mod leveller;
mod process;
pub(crate) mod rules;
mod timeline;

pub use converter::{ConvertError, Converted, Converter};
pub use encoding_choice::choose_encoding;
