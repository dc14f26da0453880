//! The Prometheus metrics of this crate.

use prometheus_client::{metrics::counter::Counter, registry::Registry};

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// How many times liquidsoap or ffmpeg has been started for transcoding.
    pub transcoder_starts_total: Counter,
    /// How many times a transcoder exited unexpectedly or failed to start.
    pub transcoder_failures_total: Counter,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // The names omit `_total`, because prometheus-client appends that suffix to counters.
        for (name, help, counter) in [
            (
                "transcoder_starts",
                "Times that liquidsoap or ffmpeg was started for transcoding",
                &self.transcoder_starts_total,
            ),
            (
                "transcoder_failures",
                "Times that a transcoder exited or failed to start",
                &self.transcoder_failures_total,
            ),
        ] {
            registry.register(name, help, counter.clone());
        }
    }
}
