//! Video in MPEG-TS, Matroska and WebM: its tracks and samples, splicing, and fragmented MP4.
//!
//! Start with [`Demuxer`], which turns a mount's frames into [`Sample`]s. A frame of a video stream holds whole
//! pictures and audio packets. It lasts exactly until the next frame starts, and a join point starts with a key frame.

mod demux;
#[cfg(test)]
mod handover_tests;
#[cfg(test)]
mod irregular_tests;
pub(crate) mod layout;
mod monitor;
pub mod mp4;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;
mod track;

pub use demux::Demuxer;
pub use monitor::{BITRATE_MAX, KEY_FRAME_INTERVAL_MAX_S, Monitor, Warning};
pub use track::{Sample, Tracks, VideoCodec, VideoTrack};

pub use crate::{aac_config::AacConfig, h264::AvcConfig, ts::TsMuxer};
