//! Stream processing for autoradio: frame parsers, the mount log, splicing, ICY metadata, playlists and HLS. The
//! crate does no IO and reads no clock.
//!
//! Start with [`Parser`], which splits a source's bytes into unnumbered frames ([`Cut`]). A [`Splicer`] numbers them
//! and joins them to the existing stream. The resulting [`Frame`]s go into a [`MountLog`], from which listeners and
//! other nodes read.
//!
//! An *epoch* is the period in which one origin feeds a mount. A *chain* is a set of codec headers and the audio that
//! follows them, as in chained Ogg.
//!
//! Types that derive `Serialize` are handed to the next version during an upgrade, so a new field needs
//! `#[serde(default)]`.

mod aac_config;
mod adts;
mod align;
mod backlog;
mod bits;
mod blank;
pub mod buffer_size;
mod dead_air;
mod demux;
mod detect;
mod encoding;
mod error;
#[cfg(test)]
mod fallback_tests;
pub mod file;
mod flac;
mod format_change;
mod format_tracker;
mod frame;
mod h264;
mod he_aac;
pub mod hls;
pub mod icy;
mod intro;
mod log;
mod mp3;
mod mp4;
pub mod numbered_stream;
mod ogg;
mod ogg_splice;
mod ogg_unchain;
mod overlap;
mod parser;
mod play_time;
mod player_compatibility;
pub mod playlist;
pub mod playout;
mod raw;
mod sender_protocol;
mod silence;
pub mod sniff;
mod splice;
mod sync;
mod text;
mod track;
pub mod ts;
mod ts_splice;
pub mod video;
mod video_encoding;
#[cfg(test)]
mod video_testing;
mod webm;
mod webm_align;
mod webm_splice;

pub use autoradio_description::Container;
pub use backlog::Backlog;
pub use dead_air::{DeadAir, SilenceWatch};
pub use detect::{Detection, Detector, UnplayableError};
pub use encoding::Encoding;
pub use error::LogError;
pub use format_change::{Chain, Change};
pub use format_tracker::FormatTracker;
pub use frame::{Cut, Frame, FrameKind, Position};
pub use intro::{Intro, IntroCursor, IntroMismatch, Retimer};
pub use log::{
    CopyEnd, EpochKind, EpochSource, EpochStart, InputPoint, JoinPoint, Joint, LogEnd, LogLimits, MountLog, Progress,
    Resume, SHORT_LOG_US, SourceTitle,
};
pub use ogg_unchain::UnchainedLog;
pub use overlap::{Overlap, unspliced_packets};
pub use parser::Parser;
pub use play_time::PlayTime;
pub use player_compatibility::Format;
pub use sender_protocol::{NumberedItem, SenderProtocolError, StreamItem};
pub use silence::Silence;
pub use splice::{SpliceKind, Splicer};
pub use track::{AudioCodec, FLICKS_PER_S, Track};
pub use video_encoding::{FileStreams, VideoTarget};
