//! Pure media: frame parsers, the mount log, splicing of epochs, ICY metadata, playlists, HLS.
//!
//! What derives `Serialize` is handed to the next version in an upgrade: a new field needs `#[serde(default)]`.

mod adts;
mod backlog;
mod change;
mod codec;
mod dead_air;
mod demux;
mod detect;
mod encoding;
mod error;
mod flac;
mod follow;
mod frame;
pub mod hls;
pub mod icy;
mod log;
mod mp3;
mod mp4;
mod numbered;
mod ogg;
mod ogg_splice;
mod one_chain;
mod overlap;
mod parser;
pub mod pieces;
pub mod playlist;
mod raw;
mod silence;
mod splice;
mod sync;
mod text;
mod title;
mod track;
mod ts;
mod webm;
mod webm_splice;

pub use backlog::Backlog;
pub use change::{Chain, Change};
pub use codec::Container;
pub use dead_air::DeadAir;
pub use detect::{Detected, Detector, Unplayable};
pub use encoding::Encoding;
pub use error::LogError;
pub use follow::Format;
pub use frame::{Cut, Frame, FrameKind, Position};
pub use log::{EpochStart, JoinPoint, LogLimits, MountLog, Progress};
pub use numbered::{Numbered, NumberedError, Piece};
pub use one_chain::OneChain;
pub use overlap::Overlap;
pub use parser::Parser;
pub use silence::Silence;
pub use splice::{Joint, Splicer};
pub use title::Title;
pub use track::{AudioCodec, FLICKS_PER_S, Track};
pub use ts::SegmentReader;
