//! Generates playout's tracks, and finds which track and which position a listener gets. This module does no IO.
//!
//! Each track is a tone that rises steadily within a band of its own. The frequency thus gives the track and the
//! position in it, in any codec and on any grid of frames.

mod flaws;
mod library;
mod tone;

pub use flaws::Passage;
pub(crate) use flaws::{Flaw, flaws, passages};
pub(crate) use library::{CROSSFADE_MS, Library, RATE_HZ, SONG_MS_MIN, SONGS, song_name, wav};
pub(crate) use tone::BLOCK_MS;
