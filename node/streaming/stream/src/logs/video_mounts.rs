//! Tells video mounts from audio mounts. Video yields to audio when memory or bandwidth is short.

use autoradio_media::{Format, buffer_size::is_high_rate, video};
use autoradio_placement::{ClusterView, MountLoad};

use super::LiveMount;

/// Only the origin reports the codec, and only for the formats that it parses. The content type alone is not enough,
/// because encoders also send audio as `video/webm`.
fn is_video(log: &MountLoad) -> bool {
    video::resolution(&log.codec).is_some()
        || (is_high_rate(log.bitrate_bits_per_s) && log.content_type.starts_with("video/"))
}

impl LiveMount {
    /// Whether this node's own log shows that the mount carries video.
    pub(crate) fn has_video_log(&self) -> bool {
        is_video(&self.load()) || self.with_log(Format::of).is_some_and(|format| format.picture_size().is_some())
    }

    /// Whether the mount carries video. Without a report from its origin, the other nodes' reports decide.
    pub(crate) fn is_video(&self, view: &ClusterView) -> bool {
        let name = self.name();
        let origin = view.catalog.origins.get(name).and_then(|claim| view.loads.get(&claim.origin.node));
        match origin.and_then(|report| report.load.mounts.get(name)).filter(|log| !log.codec.is_empty()) {
            Some(log) => is_video(log),
            None => view.loads.values().filter_map(|report| report.load.mounts.get(name)).any(is_video),
        }
    }
}
