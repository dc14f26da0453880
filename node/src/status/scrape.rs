//! Gauges derived from the cluster view. Their labels are mount and node names, so the catalog bounds the number of
//! series. There can be thousands of series, so the rendered text is cached.

use std::sync::Arc;

use autoradio_cluster::raft::RaftHandle;
use autoradio_files::data::LastBackup;
use autoradio_http::pages::PageCache;
use autoradio_machine::{MountName, OriginKind};
use autoradio_placement::{
    ClusterView,
    mounts::visibility::is_listed,
    nodes::{eligibility, link::peer_status},
    replication::log_holders::LogHolders,
    status::{
        health::{DNS_SERVING, health},
        playing::{Kind, of_active_mounts},
    },
};
use autoradio_store::Role;
use autoradio_stream::logs::MountLogs;
use prometheus_client::{
    metrics::{
        counter::ConstCounter,
        family::Family,
        gauge::{ConstGauge, Gauge},
    },
    registry::Registry,
};

use super::by_mount::ByMount;
use crate::{context::Context, metrics::exposition};

type ByName = Family<Vec<(&'static str, String)>, Gauge>;

/// Registers the current values of the gauges that have no labels.
pub(crate) fn register(registry: &mut Registry, view: &ClusterView, raft: Option<&RaftHandle>) {
    let mut gauge = |name: &str, help: &str, value: u64| {
        let gauge = Gauge::<i64>::default();
        gauge.set(number(value));
        registry.register(name, help, gauge);
    };
    if let Some(raft) = raft {
        store(&mut gauge, raft);
        let backup_ms = LastBackup::read(raft, false).map_or(0, |backup| backup.time_ms);
        gauge(
            "backup_time_seconds",
            "Start of the last complete backup as Unix time; 0 if there is none",
            backup_ms / 1_000,
        );
    }
    let own = view.loads.get(&view.me).map(|report| report.load.clone()).unwrap_or_default();
    gauge("icecast_up", "Whether the local Icecast runs", u64::from(own.icecast == "running"));
    gauge("dns_up", "Whether this node serves DNS on all of its DNS addresses", u64::from(own.dns == DNS_SERVING));
    gauge(
        "https_certificate_expiry_seconds",
        "Expiry of the HTTPS certificate as Unix time; 0 if there is none",
        u64::try_from(own.https.not_after_s).unwrap_or(0),
    );
    let most = view.catalog.members.get(&view.me).map_or(0, |me| me.public.max_clients);
    gauge("listeners_max", "Maximum listeners on this node", most.into());
    gauge("quorum", "Whether a majority is reachable", u64::from(view.quorum));
    gauge("store_revision", "The store's revision", u64::try_from(view.catalog.revision).unwrap_or(0));
}

/// The gauges of each node and mount, as text. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct ByLabel {
    text: PageCache<Arc<str>>,
    mount_logs: MountLogs,
    omits_hidden_mounts: bool,
}

impl ByLabel {
    pub(crate) fn of(context: &Context) -> Self {
        Self { text: PageCache::default(), mount_logs: context.http.logs.clone(), omits_hidden_mounts: false }
    }

    /// Returns a copy that omits the gauges of hidden mounts, for use on the public ports.
    pub(super) fn without_hidden_mounts(self) -> Self {
        Self { text: PageCache::default(), omits_hidden_mounts: true, ..self }
    }

    /// Renders the gauges for `view`, or returns text cached less than a second ago.
    pub(crate) async fn text(&self, view: Arc<ClusterView>) -> Arc<str> {
        let (mount_logs, omits_hidden_mounts) = (self.mount_logs.clone(), self.omits_hidden_mounts);
        let write = move || {
            let is_shown = |name: &&MountName| !omits_hidden_mounts || is_listed(&view.catalog, name);
            let names: Vec<&MountName> = view.catalog.mounts.keys().filter(is_shown).collect();
            let text = exposition(|registry| {
                nodes(registry, &view);
                links(registry, &view);
                mounts(registry, &view, &names);
                logs(registry, &view, &names, &mount_logs);
                playing(registry, &view, &names);
                cluster_health(registry, &view);
            });
            Arc::from(text)
        };
        self.text.get(write).await.unwrap_or_default()
    }
}

/// Gauges of Raft, the store and the peer certificate.
fn store(gauge: &mut impl FnMut(&str, &str, u64), raft: &RaftHandle) {
    let (status, space, size) = (raft.status(), raft.space(), raft.read(|machine| machine.size()));
    gauge("raft_term", "The current Raft term", status.term);
    gauge("raft_last_log_index", "Index of the last entry in the Raft log", status.last_log_index);
    gauge("raft_applied_index", "Index of the last applied Raft entry", status.applied_index);
    gauge("raft_leader", "Whether this node is the leader", u64::from(status.role == Role::Leader));
    gauge("raft_has_leader", "Whether a leader is known", u64::from(status.leader.is_some()));
    gauge("raft_proposals_pending", "Proposals in flight", raft.proposals().pending());
    gauge("store_size_bytes", "Size of the store, including old revisions", size.bytes);
    gauge("store_disk_available_bytes", "Free space on the store's disk", space.available_bytes);
    gauge("store_disk_needed_bytes", "Free space required to accept writes", space.needed_bytes);
    gauge("store_disk_full", "Whether writes are rejected because the disk is full", u64::from(space.full));
    let expiry_s = raft.peers().keyring().credentials().map_or(0, |own| own.validity().not_after_s);
    gauge(
        "peer_certificate_expiry_seconds",
        "Expiry of the peer certificate as Unix time; 0 if there is none",
        expiry_s,
    );
}

fn nodes(registry: &mut Registry, view: &ClusterView) {
    let (fit, listeners, sent) = (ByName::default(), ByName::default(), ByName::default());
    let (reached, up, needed) = (ByName::default(), ByName::default(), ByName::default());
    let unreached = view.reachability.get(&view.me).map(|told| told.unreached.clone()).unwrap_or_default();
    for member in view.catalog.members.values() {
        let label = vec![("node", member.name.clone())];
        up.get_or_create(&label).set(i64::from(eligibility::is_alive(view, member.id)));
        fit.get_or_create(&label).set(i64::from(eligibility::eligibility(view, member.id).is_ok()));
        if member.id != view.me {
            reached.get_or_create(&label).set(i64::from(!unreached.contains_key(&member.id)));
        }
        if let Some(report) = view.loads.get(&member.id).filter(|_| eligibility::is_alive(view, member.id)) {
            listeners.get_or_create(&label).set(i64::from(report.load.listeners));
            sent.get_or_create(&label).set(number(report.load.sent_bytes_per_s));
            if let Some(bytes_per_s) = report.load.needed_bytes_per_s {
                needed.get_or_create(&label).set(number(bytes_per_s));
            }
        }
    }
    registry.register("node_up", "Whether this node receives load reports from the given node", up);
    registry.register("node_fit", "Whether a node gets new listeners", fit);
    registry.register("node_reached", "Whether this node can connect to a node's peer port", reached);
    registry.register("node_listeners", "Number of listeners that a node last reported", listeners);
    registry.register("node_needed_bytes_per_second", "Bandwidth in use that counts toward a node's --bwlimit", needed);
    registry.register("node_sent_bytes_per_second", "Rate at which a node sends to listeners", sent);
}

fn links(registry: &mut Registry, view: &ClusterView) {
    let (round_trip, loss, lag) = (ByName::default(), ByName::default(), ByName::default());
    for member in view.catalog.members.values() {
        let (Some(peer), label) = (peer_status(view, member.id), vec![("node", member.name.clone())]) else { continue };
        lag.get_or_create(&label).set(peer.replication_lag_ms.into());
        if let Some(link) = peer.link {
            round_trip.get_or_create(&label).set(link.rtt_ms.into());
            loss.get_or_create(&label).set(link.loss_ppm.into());
        }
    }
    registry.register("node_round_trip_milliseconds", "Round-trip time between this node and another", round_trip);
    registry.register("node_packet_loss_ppm", "Packets lost per million between this node and another", loss);
    registry.register(
        "node_replication_lag_milliseconds",
        "Replication lag of the mount that is furthest behind on a node",
        lag,
    );
}

fn mounts(registry: &mut Registry, view: &ClusterView, names: &[&MountName]) {
    let (mut listeners, mut live, mut epoch) = (ByMount::new(), ByMount::new(), ByMount::new());
    let (mut bitrate, mut source) = (ByMount::new(), ByMount::new());
    let here = view.loads.get(&view.me);
    for &name in names {
        let log = here.and_then(|report| report.load.mounts.get(name));
        listeners.add(name, ConstGauge::new(log.map_or(0, |log| i64::from(log.listeners))));
        live.add(name, ConstGauge::new(i64::from(log.is_some_and(|log| log.live))));
        bitrate.add(name, ConstGauge::new(number(log.filter(|log| log.live).map_or(0, |log| log.bitrate_bits_per_s))));
        let has_source = view.catalog.origins.get(name).is_some_and(|it| it.origin.kind() != OriginKind::Fallback);
        source.add(name, ConstGauge::new(i64::from(has_source)));
        epoch.add(name, ConstGauge::new(number(log.map_or(0, |log| log.epoch))));
    }
    registry.register("mount_listeners", "Listeners of a mount on this node", listeners);
    registry.register("mount_live", "Whether this node is receiving a mount's frames", live);
    registry.register("mount_bitrate_bits_per_second", "A mount's bit rate, as measured on this node", bitrate);
    registry.register(
        "mount_source_up",
        "Whether a mount has a source on any node; fallbacks do not count as sources",
        source,
    );
    registry.register("mount_epoch", "Epoch of a mount's newest frame on this node", epoch);
}

fn playing(registry: &mut Registry, view: &ClusterView, names: &[&MountName]) {
    let (mut kinds, mut times, active) =
        (ByMount::new(), ByMount::new(), of_active_mounts(view, &LogHolders::of(view)));
    let changes = view.loads.get(&view.me).map(|own| own.load.playing_changed_ms.clone()).unwrap_or_default();
    for &name in names {
        let idle = || (Kind::Nothing, changes.get(name).copied());
        let (kind, since_ms) = active.get(name).map_or_else(idle, |playing| (playing.kind, playing.since_ms));
        kinds.add(name, ConstGauge::new(kind as i64));
        times.add(name, ConstGauge::new(number(since_ms.unwrap_or(0) / 1_000)));
    }
    let failing = active.values().filter(|playing| playing.has_failing_relay()).count();
    let help = "What a mount plays: 0 nothing, 1 source, 2 DJ, 3 relay, 4 fallback, 5 transcoder, 6 playout";
    registry.register("mount_playing", help, kinds);
    registry.register(
        "mount_playing_since_seconds",
        "Unix time at which the metric mount_playing last changed; 0 if unknown",
        times,
    );
    registry.register("relays_failing", "Relayed mounts whose URLs all fail", ConstGauge::new(number(failing as u64)));
}

/// Registers replication lag and gaps. Reads the mount logs directly, because this node's load report may be a second
/// older than the origin's.
fn logs(registry: &mut Registry, view: &ClusterView, names: &[&MountName], mount_logs: &MountLogs) {
    let (mut lag, mut gaps, reported) = (ByMount::new(), ByMount::new(), LogHolders::of(view));
    let mut slow = ByMount::new();
    for &name in names {
        slow.add(name, ConstCounter::new(mount_logs.audience().slow_count(name)));
        let live = mount_logs.get(name);
        let at_origin = view.catalog.origins.get(name).and_then(|claim| reported.on(name, claim.origin.node));
        let behind = match (at_origin, live.as_ref().and_then(|live| live.newest())) {
            (Some(there), Some(here)) if there.epoch == here.epoch => there.seq.saturating_sub(here.seq),
            (Some(there), Some(here)) if there.epoch > here.epoch => there.seq,
            _ => 0,
        };
        lag.add(name, ConstGauge::new(number(behind)));
        gaps.add(name, ConstCounter::new(live.map_or(0, |live| u64::from(live.gaps()))));
    }
    registry.register("fabric_lag_frames", "Frames by which this node's copy of a mount is behind the origin", lag);
    registry.register(
        "mount_gaps",
        "Times that a mount lost frames, or resumed after two seconds without frames",
        gaps,
    );
    let help = "Times that a listener of a mount on this node missed audio or was dropped for being too slow";
    registry.register("mount_slow_listeners", help, slow);
}

/// Registers the cluster health that `radioctl status` shows. Computing it scans every mount, so these metrics are
/// cached too.
fn cluster_health(registry: &mut Registry, view: &ClusterView) {
    let health = health(view);
    let gauge = |count: usize| ConstGauge::new(number(count as u64));
    registry.register("problems", "Problems of the cluster and its nodes", gauge(health.problems.len()));
    registry.register("mount_warnings", "Problems of mounts and their sources", gauge(health.mount_warnings.len()));
    registry.register(
        "voters_spare",
        "Voters that may fail before the majority is lost",
        gauge(health.fault_tolerance.can_lose),
    );
    registry.register(
        "nodes_spare",
        "Nodes that may fail before the majority or any data is lost",
        gauge(health.can_lose()),
    );
    let (copies, lacking, repair) = (ByName::default(), ByName::default(), ByName::default());
    for data in &health.data {
        let label = vec![("data", data.name.clone())];
        if let Some(count) = data.copies {
            copies.get_or_create(&label).set(number(count as u64));
        }
        lacking.get_or_create(&label).set(number(data.lacking_bytes));
        repair.get_or_create(&label).set(number(data.repair_s.unwrap_or(0)));
    }
    registry.register("data_copies", "Fewest copies that any part of the history or the recordings has", copies);
    registry.register("data_lacking_bytes", "Size of the data that has too few copies", lacking);
    registry.register(
        "data_repair_seconds",
        "Estimated time until the data has enough copies; 0 if none is copied",
        repair,
    );
}

fn number(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
