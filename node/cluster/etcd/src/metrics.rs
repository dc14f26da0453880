//! The standard etcd metrics (<https://etcd.io/docs/v3.5/metrics/>) that apply to autoradio, for existing etcd
//! dashboards and alerts.

use autoradio_machine::{Machine, Revision, hex_id};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_store::{RaftStatus, Role};
use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use super::limits::{CLUSTER_VERSION, SERVER_VERSION};
use crate::context::Context;

/// The values for one scrape.
#[derive(Debug, Default)]
struct Sample {
    status: RaftStatus,
    leaders_seen: u64,
    pending: u64,
    failed: u64,
    db_bytes: u64,
    db_live_bytes: u64,
    quota_bytes: u64,
    keys: usize,
    revision: Revision,
    compacted: Revision,
    leases: usize,
    watches: usize,
    watch_streams: usize,
}

/// A registry with the current values of the etcd metrics.
#[must_use]
pub fn registry(context: &Context) -> Registry {
    let mut registry = Registry::default();
    Sample::take(context).register(&mut registry);
    registry
}

/// Counts leader changes until the node stops.
pub async fn count_leaders(context: Context) {
    let mut status = context.raft.watch_status();
    let mut last = None;
    loop {
        let leader = status.latest().leader;
        if leader.is_some() && leader != last {
            context.leaders_seen_total.inc();
            last = leader;
        }
        tokio::select! {
            () = context.stop.cancelled() => return,
            Ok(()) = status.changed() => {}
        }
    }
}

impl Sample {
    fn take(context: &Context) -> Self {
        let raft = &context.raft;
        let read = |machine: &Machine| {
            let (keys, leases) = (machine.keys_count(), machine.leases_count());
            (keys, machine.revision(), machine.compacted_revision(), leases, machine.size())
        };
        let (keys, revision, compacted, leases, size) = raft.read(read);
        let (watch_streams, watches) = context.watch_hub.limits().counts();
        Self {
            status: raft.status(),
            leaders_seen: context.leaders_seen_total.get(),
            pending: raft.proposals().pending(),
            failed: raft.proposals().failed(),
            db_bytes: size.bytes,
            db_live_bytes: size.live_bytes,
            quota_bytes: context.config.quota_bytes,
            keys,
            revision,
            compacted,
            leases,
            watches,
            watch_streams,
        }
    }

    fn register(&self, registry: &mut Registry) {
        let status = &self.status;
        let mut gauge = |name: &str, help: &str, value: i64| {
            let gauge = Gauge::<i64>::default();
            gauge.set(value);
            registry.register(name, help, gauge);
        };
        gauge("etcd_server_has_leader", "Whether a leader is known", i64::from(status.leader.is_some()));
        gauge("etcd_server_is_leader", "Whether this node is the leader", i64::from(status.role == Role::Leader));
        gauge("etcd_server_is_learner", "Whether this node is a learner", i64::from(status.role == Role::Learner));
        // Register the proposal totals as gauges, as etcd does, despite their `_total` suffix.
        let applied = number(status.applied_index);
        gauge("etcd_server_proposals_committed_total", "Log entries known to be committed", number(committed(status)));
        gauge("etcd_server_proposals_applied_total", "Log entries applied", applied);
        gauge("etcd_server_proposals_pending", "Proposals in flight", number(self.pending));
        gauge(
            "etcd_mvcc_db_total_size_in_bytes",
            "Size of the store that counts towards the quota",
            number(self.db_bytes),
        );
        gauge(
            "etcd_mvcc_db_total_size_in_use_in_bytes",
            "Size of the store that would remain after a compaction",
            number(self.db_live_bytes),
        );
        gauge("etcd_server_quota_backend_bytes", "Storage quota in bytes", number(self.quota_bytes));
        gauge("etcd_debugging_mvcc_keys_total", "Number of keys", count(self.keys));
        gauge("etcd_debugging_mvcc_current_revision", "The store's revision", self.revision);
        gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction", self.compacted);
        gauge("etcd_debugging_mvcc_watcher_total", "Number of watches", count(self.watches));
        gauge("etcd_debugging_mvcc_watch_stream_total", "Number of watch streams", count(self.watch_streams));
        gauge("etcd_debugging_lease_total", "Number of leases", count(self.leases));
        let mut counter = |name: &str, help: &str, value: u64| {
            let counter = Counter::<u64>::default();
            counter.inc_by(value);
            registry.register(name, help, counter);
        };
        counter("etcd_server_leader_changes_seen", "Leader changes seen by this node", self.leaders_seen);
        counter("etcd_server_proposals_failed", "Proposals that failed", self.failed);
        let id = hex_id(status.node_id);
        label(registry, "etcd_server_id", "This node's id", "server_id", &id);
        label(registry, "etcd_server_version", "etcd version reported to clients", "server_version", SERVER_VERSION);
        label(
            registry,
            "etcd_cluster_version",
            "etcd cluster version reported to clients",
            "cluster_version",
            CLUSTER_VERSION,
        );
    }
}

/// Registers an info-style gauge, whose value is always 1 and whose label carries the data.
fn label(registry: &mut Registry, name: &str, help: &str, label: &'static str, value: &str) {
    let family = Family::<Vec<(&'static str, String)>, Gauge>::default();
    family.get_or_create(&vec![(label, value.to_owned())]).set(1);
    registry.register(name, help, family);
}

/// The highest index known to be committed. The leader uses the index that a majority holds; other nodes use their
/// applied index.
fn committed(status: &RaftStatus) -> u64 {
    let last_index = |id: &u64| {
        if *id == status.node_id { status.last_log_index } else { status.matched.get(id).copied().unwrap_or(0) }
    };
    if status.role != Role::Leader || status.voters.is_empty() {
        return status.applied_index;
    }
    let mut indices: Vec<u64> = status.voters.iter().map(last_index).collect();
    indices.sort_unstable();
    // The lower median is the highest index that a majority holds.
    indices[(indices.len() - 1) / 2].max(status.applied_index)
}

fn number(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn count(value: usize) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn majority_index_is_committed() {
        let mut status = RaftStatus {
            node_id: 1,
            role: Role::Leader,
            last_log_index: 9,
            applied_index: 3,
            voters: vec![1, 2, 3],
            ..RaftStatus::default()
        };
        assert_eq!(committed(&status), 3, "no follower's index is known");
        status.matched = [(2, 7), (3, 5)].into();
        assert_eq!(committed(&status), 7);
        status.voters = vec![1, 2, 3, 4];
        assert_eq!(committed(&status), 5, "three of four");
        status.role = Role::Follower;
        assert_eq!(committed(&status), 3);
    }

    #[test]
    fn metric_names_match_etcd() {
        let sample = Sample { leaders_seen: 2, keys: 7, ..Sample::default() };
        let mut registry = Registry::default();
        sample.register(&mut registry);
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        for line in [
            "etcd_server_has_leader 0",
            "etcd_server_leader_changes_seen_total 2",
            "etcd_server_proposals_committed_total 0",
            "etcd_server_proposals_failed_total 0",
            "etcd_debugging_mvcc_keys_total 7",
            "etcd_server_version{server_version=\"3.5.16\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
    }
}
