//! The parts of a download. Each part is a temporary file in one format.

use std::{path::PathBuf, time::Duration};

use autoradio_media::{Format, file::FileEnd};

/// A stretch of the recording that one decoder can play.
pub(crate) struct Part {
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
    /// When the part starts, in milliseconds since 1970.
    pub(crate) start_ms: u64,
    pub(crate) duration: Duration,
    pub(crate) media: Media,
}

pub(crate) enum Media {
    /// A complete audio file.
    Audio(FileEnd),
    /// A stream with continuous time stamps, but without a length or an index.
    Video(VideoFormat),
}

#[derive(Clone)]
pub(crate) struct VideoFormat {
    pub(crate) content_type: String,
    pub(crate) format: Format,
}

impl Part {
    pub(crate) fn has_audio(&self) -> bool {
        !matches!(&self.media, Media::Video(video) if video.format.describe().is_video_only())
    }

    pub(crate) fn bits_per_s(&self) -> u64 {
        u64::try_from(u128::from(self.bytes) * 8_000 / self.duration.as_millis().max(1)).unwrap_or(u64::MAX)
    }
}
