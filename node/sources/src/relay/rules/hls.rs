//! The part of HLS (RFC 8216) that a relay needs: playlists, decryption, and the audio and titles in segments.
//!
//! Playlists are parsed line by line, and unknown or malformed tags are ignored. The m3u8-rs crate is not used, because
//! it takes the text after a comma in an `#EXTINF` title for a segment, and keeps every segment of a day in memory.

mod attributes;
mod decrypt;
mod demux;
mod elementary;
mod error;
mod media_playlist;
mod mp4;
#[cfg(test)]
mod tests;
mod titles;
mod transport_stream;
mod variants;

pub use decrypt::{KEY_BYTES, decrypt};
pub use demux::{Audio, Demuxer, is_clear_init};
pub use error::SegmentError;
pub use media_playlist::{Encryption, KeySource, MediaPlaylist, Resource, Segment};
pub(super) use variants::variants;
