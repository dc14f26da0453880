//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Records of this node that were stored.
    pub written_total: Counter,
    /// Records that were fetched from other nodes or from a backup.
    pub copied_total: Counter,
    /// Records of this node that were dropped.
    pub dropped_total: Counter,
    /// Failed attempts to store this node's records.
    pub write_failures_total: Counter,
    /// Failed attempts to fetch records.
    pub copy_failures_total: Counter,
    /// Databases that were set aside.
    pub damaged_total: Counter,
    /// Queries that ran on this node's copy.
    pub queries_total: Counter,
    /// Days that this node exported to the archive.
    pub exports_total: Counter,
    /// Failed attempts to export.
    pub export_failures_total: Counter,
    /// The size of the database.
    pub database_bytes: Gauge,
    /// 1 if this node has a complete copy.
    pub complete: Gauge,
    /// The number of reachable nodes with a complete copy.
    pub complete_copies: Gauge,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // The names omit `_total`, because prometheus-client appends that suffix to counters.
        for (name, help, counter) in [
            ("history_records_written", "History records of this node that were stored", &self.written_total),
            ("history_records_copied", "History records fetched from other nodes or a backup", &self.copied_total),
            ("history_records_dropped", "History records of this node that were dropped", &self.dropped_total),
            ("history_write_failures", "Failed attempts to store history records", &self.write_failures_total),
            ("history_copy_failures", "Failed attempts to fetch history records", &self.copy_failures_total),
            ("history_damaged_databases", "Damaged history databases that were set aside", &self.damaged_total),
            ("history_queries", "History queries that ran on this node's copy", &self.queries_total),
            ("history_exports", "Days of sessions that were exported to the archive", &self.exports_total),
            ("history_export_failures", "Failed attempts to export sessions", &self.export_failures_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        for (name, help, gauge) in [
            ("history_database_bytes", "Size of the history database", &self.database_bytes),
            ("history_complete", "1 if this node has a complete copy of the history", &self.complete),
            ("history_complete_copies", "Reachable nodes with a complete copy of the history", &self.complete_copies),
        ] {
            registry.register(name, help, gauge.clone());
        }
    }
}
