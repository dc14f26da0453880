//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    pub(crate) mounts: Gauge,
    pub(crate) written_bytes: Counter,
    pub(crate) expired_files: Counter,
    pub(crate) write_errors: Counter,
    pub(crate) files: autoradio_files::Metrics,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        for (name, help, gauge) in [
            ("recording_mounts", "Mounts that this node is recording", &self.mounts),
            ("recording_stored_bytes", "Size of the finished recording files on this node", &self.files.stored_bytes),
            ("recording_room_bytes", "Disk space that recordings may still use on this node", &self.files.room_bytes),
        ] {
            registry.register(name, help, gauge.clone());
        }
        for (name, help, counter) in [
            ("recording_written_bytes", "Bytes recorded from live mounts", &self.written_bytes),
            ("recording_copied_bytes", "Bytes of recordings copied from other nodes", &self.files.copied_bytes),
            ("recording_archived_bytes", "Bytes of recordings uploaded to the archive", &self.files.archived_bytes),
            ("recording_expired_files", "Recording files deleted after their retention time", &self.expired_files),
            ("recording_damaged_files", "Damaged recording files that were set aside", &self.files.damaged_files),
            ("recording_write_errors", "Failed writes of live recordings", &self.write_errors),
            ("recording_archive_errors", "Failed archive requests for recordings", &self.files.archive_errors),
        ] {
            registry.register(name, help, counter.clone());
        }
    }
}
