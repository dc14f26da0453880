//! What every part of a node shares.

use std::sync::Arc;

use autoradio_air::{Reporter, onair::OnAir};
use autoradio_cluster::{peer::Peers, raft::RaftHandle, tls::PublicCertificate, view::ViewHandle};
use autoradio_etcd::WatchHub;
use autoradio_policy::bandwidth::Limit;
use autoradio_process::connection_limits::Fair;
use autoradio_process::supervisor::Lasting;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    config::{Addresses, Config},
    metrics::Metrics,
};

/// What every part of a running node shares. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// What the node was told.
    pub config: Arc<Config>,
    /// The replicated state, and the way to change it.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// What sources and listeners meet.
    pub air: autoradio_air::Context,
    /// What etcd's clients meet.
    pub etcd: autoradio_etcd::Context,
    /// The certificate for HTTPS.
    pub https: autoradio_https::Context,
    /// Counters and gauges.
    pub metrics: Arc<Metrics>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Owns every task of the node; the node has stopped when it is empty.
    pub tasks: TaskTracker,
    /// Owns tasks that the node needs for as long as it runs.
    pub lasting: Lasting,
}

impl Context {
    /// What the parts of a node share that stands on these.
    #[must_use]
    pub fn new(config: Arc<Config>, raft: RaftHandle, view: ViewHandle, watch_hub: Arc<WatchHub>) -> Self {
        let (metrics, stop, tasks) = (Arc::new(Metrics::default()), CancellationToken::new(), TaskTracker::new());
        let lasting = Lasting::new(tasks.clone(), stop.clone(), metrics.broken_tasks_total.clone());
        let peers = raft.peers().clone();
        let plain_addresses = config.reporting.log_addresses == Addresses::Plain;
        let https = autoradio_https::Context {
            raft: raft.clone(),
            view: view.clone(),
            files: config.https.files.clone(),
            certificate: PublicCertificate::default(),
            problems: autoradio_https::Problems::default(),
        };
        let air = autoradio_air::Context {
            config: Arc::new(config.air()),
            certificate: https.certificate.clone(),
            https_ports: autoradio_air::HttpsPorts::default(),
            raft: raft.clone(),
            view: view.clone(),
            peers: peers.clone(),
            on_air: OnAir::default(),
            handover: Arc::default(),
            listener_places: Fair::new(usize::try_from(config.air().max_clients).unwrap_or(usize::MAX)),
            bandwidth: autoradio_air::Bandwidth::new(Limit {
                mbit_per_s: config.bwlimit_mbit_per_s,
                is_guess: config.detected.bwlimit_is_guess,
            }),
            hls: autoradio_air::HlsListeners::default(),
            transcoders: autoradio_air::Transcoders::default(),
            rendition_formats: autoradio_air::RenditionFormats::default(),
            metrics: metrics.air.clone(),
            reporter: Arc::new(Reporter::new(config.name.clone(), metrics.air.clone(), plain_addresses)),
            stop: stop.clone(),
            tasks: tasks.clone(),
            lasting: lasting.clone(),
        };
        let etcd = autoradio_etcd::Context {
            config: Arc::new(config.etcd()),
            raft: raft.clone(),
            view: view.clone(),
            watch_hub,
            life: metrics.life.clone(),
            leaders_seen_total: metrics.leaders_seen_total.clone(),
            stop: stop.clone(),
            tasks: tasks.clone(),
        };
        Self { config, raft, view, peers, air, etcd, https, metrics, stop, tasks, lasting }
    }
}
