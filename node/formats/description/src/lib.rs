//! The description of a stream's format. The crate does no IO.
//!
//! A parser builds a [`StreamDescription`] from the stream's headers. Load reports and the API carry its text, such as
//! `ogg vorbis 44100 Hz stereo`, which the receiver parses once.

mod container;
mod stream;
mod track;

pub use container::Container;
pub use stream::StreamDescription;
pub use track::{Codec, Content, TrackDescription};
