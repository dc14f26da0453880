//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

use crate::rejections::Rejections;

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Times that a source's audio was silent for longer than its mount's `--silence-after`.
    pub sources_silent_total: Counter,
    /// Times that a source of a mount with `--silence-after` stayed connected but stopped sending.
    pub sources_frozen_total: Counter,
    /// The sources that this node has recently rejected.
    pub rejections: Rejections,
    /// Bytes received from sources.
    pub received_bytes_total: Counter,
    /// Times that a new epoch continued the logical stream without a second header.
    pub splices_continued_total: Counter,
    /// Times that a new epoch began a new chain.
    pub splices_new_chain_total: Counter,
    /// Frames that were skipped because no node had them any more.
    pub frames_lost_total: Counter,
    /// Bytes of audio sent to other nodes.
    pub replication_sent_bytes_total: Counter,
    /// Bytes of audio received from other nodes.
    pub replication_received_bytes_total: Counter,
    /// Times that this node paused copying video because its audio lagged.
    pub video_pauses_total: Counter,
    /// The size of all mounts' logs, chunks and HLS segments.
    pub buffer_bytes: Gauge,
    /// The value of `--buffer-memory`.
    pub buffer_limit_bytes: Gauge,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // prometheus-client adds `_total` itself.
        for (name, help, counter) in [
            ("sources_silent", "Times that a source's audio became silent", &self.sources_silent_total),
            ("sources_frozen", "Times that a connected source stopped sending", &self.sources_frozen_total),
            ("received_bytes", "Bytes received from sources", &self.received_bytes_total),
            (
                "splices_continued",
                "Number of times that a mount's source or origin changed and its stream continued without new headers",
                &self.splices_continued_total,
            ),
            (
                "splices_new_chain",
                "Times that a stream restarted with new codec parameters after the mount's source or origin changed",
                &self.splices_new_chain_total,
            ),
            ("frames_lost", "Frames skipped because no node still had them", &self.frames_lost_total),
            ("fabric_sent_bytes", "Bytes of audio sent to other nodes", &self.replication_sent_bytes_total),
            (
                "fabric_received_bytes",
                "Bytes of audio received from other nodes",
                &self.replication_received_bytes_total,
            ),
            (
                "video_pauses",
                "Times that the node paused copying video because its audio lagged",
                &self.video_pauses_total,
            ),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register("buffer_bytes", "Memory used by stream buffers", self.buffer_bytes.clone());
        registry.register("buffer_limit_bytes", "The node's --buffer-memory", self.buffer_limit_bytes.clone());
    }
}
