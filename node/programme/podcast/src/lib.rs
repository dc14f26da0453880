//! The public addresses of shows, their podcast feeds and their chapters. This crate does no IO.
//!
//! Read [`Address`] first, and then [`Feed`]. `docs/streaming/podcasts.md` describes the result for users.

mod address;
mod feed;
mod image;
mod problems;
#[cfg(test)]
mod tests;

pub use address::{Address, File, audio_path, chapters_path, cover_path, episode_cover_path, feed_path};
pub use feed::{Artwork, CHAPTERS_TYPE, FEED_TYPE, Feed, chapters, version_of};
pub use image::Image;
