//! The state shared by all parts of a node.

use std::{net::SocketAddr, sync::Arc};

use autoradio_admin::{NoNode, NodeHandle, RestartState};
use autoradio_cluster::{peer::Peers, raft::RaftHandle, tls::PublicCertificate, trust::ClusterTime, view::ViewHandle};
use autoradio_downloads::Downloads;
use autoradio_etcd::WatchHub;
use autoradio_events::Reporter;
use autoradio_files::data::{Data, DeletionGuard};
use autoradio_history::History;
use autoradio_library::Library;
use autoradio_placement::nodes::bandwidth::Limit;
use autoradio_playout::Playout;
use autoradio_public::Public;
use autoradio_recording::Recordings;
use autoradio_runtime::{
    connection_limits::FairLimiter, problems::Problems, supervisor::Supervisor, watched::WatchExt,
};
use autoradio_sources::FallbackFiller;
use autoradio_stream::{ingest::Ingest, logs::MountLogs, origin::Claims};
use tokio::sync::watch;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    config::{Addresses, Config},
    metrics::Metrics,
};

/// The state shared by all parts of a running node. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's configuration.
    pub config: Arc<Config>,
    /// Reads the replicated state and proposes changes to it.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// The HTTP server, which also holds the mount logs.
    pub http: autoradio_http::Context,
    /// Relays, fallbacks and transcoders.
    pub sources: autoradio_sources::Context,
    /// The etcd API.
    pub etcd: autoradio_etcd::Context,
    /// The certificate for HTTPS.
    pub https: autoradio_https::Context,
    /// The listener history and the play log.
    pub history: History,
    /// The recordings of mounts.
    pub recordings: Recordings,
    /// Checks the URLs of fetched tracks.
    pub downloads: Downloads,
    /// All kinds of data outside Raft.
    pub data: Data,
    /// The public page and the now-playing API.
    pub public: Public,
    /// Current problems of this node and of its mounts.
    pub problems: Problems,
    /// Current mistakes in this node's configuration. They are separate from other problems, because public pages must
    /// not show them.
    pub config_mistakes: Problems,
    /// What keeps this node from restarting.
    pub restart: RestartState,
    /// The addresses of the DNS server, which follow those of the machine.
    pub dns_listen: watch::Sender<Vec<SocketAddr>>,
    pub metrics: Arc<Metrics>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Tracks every task of the node. The node has stopped when the tracker is empty.
    pub tasks: TaskTracker,
    /// Supervises the tasks that must run as long as the node does.
    pub supervisor: Supervisor,
}

impl Context {
    /// Creates the contexts of all subsystems.
    #[must_use]
    pub fn new(config: Arc<Config>, raft: RaftHandle, view: ViewHandle, watch_hub: Arc<WatchHub>) -> Self {
        let (metrics, stop, tasks) = (Arc::new(Metrics::default()), CancellationToken::new(), TaskTracker::new());
        let supervisor = Supervisor::new(tasks.clone(), stop.clone(), metrics.broken_tasks_total.clone());
        let (peers, clock) = (raft.peers().clone(), raft.clock().clone());
        let (problems, config_mistakes) = (Problems::default(), Problems::default());
        let https = https_context(&config, &raft, &view);
        let dns_listen = watch::Sender::new(config.dns_listen.clone());
        let files = autoradio_files::Context {
            data_dir: config.data_dir.clone(),
            raft: raft.clone(),
            view: view.clone(),
            peers: peers.clone(),
            clock: clock.clone(),
            problems: problems.clone(),
            notices: config_mistakes.clone(),
            guard: DeletionGuard::new(raft.clone()),
            supervisor: supervisor.clone(),
        };
        let sources = sources_context(&config, &files, &tasks, &metrics);
        let stream = stream_context(&config, &sources, &stop, &metrics);
        let recordings = Recordings::new(files.clone(), stream.logs.clone(), metrics.recording.clone());
        let http = http_context(&config, stream, &sources, &https, &recordings, &metrics);
        let public = Public::new(public_context(&http, &sources.playout));
        let downloads = Downloads::new(sources.playout.library().clone(), tasks.clone(), stop.clone());
        let history = History::new(history_context(&config, &http, &files, &metrics));
        // The history is handed over last, because it changes for as long as the node has listeners.
        let data = Data::new(files, vec![recordings.dataset(), sources.playout.library().dataset(), history.dataset()]);
        let etcd = autoradio_etcd::Context {
            config: Arc::new(config.etcd()),
            raft: raft.clone(),
            view: view.clone(),
            watch_hub,
            release_data: release_data(data.clone()),
            life: metrics.life.clone(),
            leaders_seen_total: metrics.leaders_seen_total.clone(),
            stop: stop.clone(),
            tasks: tasks.clone(),
        };
        Self {
            config,
            raft,
            view,
            peers,
            clock,
            http,
            sources,
            etcd,
            https,
            history,
            recordings,
            downloads,
            data,
            public,
            problems,
            config_mistakes,
            restart: RestartState::default(),
            dns_listen,
            metrics,
            stop,
            tasks,
            supervisor,
        }
    }

    pub(crate) fn backup(&self) -> autoradio_backup::Context {
        autoradio_backup::Context {
            name: self.config.name.clone(),
            raft: self.raft.clone(),
            view: self.view.clone(),
            clock: self.clock.clone(),
            data: self.data.clone(),
            library: self.sources.playout.library().clone(),
            problems: self.problems.clone(),
            life: self.metrics.life.clone(),
            stop: self.stop.clone(),
        }
    }

    pub(crate) fn admin(&self) -> autoradio_admin::Context {
        autoradio_admin::Context {
            name: self.config.name.clone(),
            raft: self.raft.clone(),
            view: self.view.clone(),
            peers: self.peers.clone(),
            clock: self.clock.clone(),
            http: self.http.clone(),
            etcd: self.etcd.clone(),
            https: self.https.clone(),
            history: self.history.clone(),
            recordings: self.recordings.clone(),
            playout: self.sources.playout.clone(),
            downloads: self.downloads.clone(),
            data: self.data.clone(),
            backup: self.backup(),
            restart: self.restart.clone(),
            inspector: Arc::new(self.clone()),
            life: self.metrics.life.clone(),
            stop: self.stop.clone(),
            tasks: self.tasks.clone(),
        }
    }
}

/// The daemon's running node, or the reason why there is none.
pub type NodeState = Result<Context, NoNode>;

/// A handle with which the administration API finds the node that is running at the time of each call.
pub(crate) fn admin_handle(state: watch::Receiver<NodeState>) -> NodeHandle {
    NodeHandle::new(move || state.value().map(|context| context.admin()))
}

fn https_context(config: &Config, raft: &RaftHandle, view: &ViewHandle) -> autoradio_https::Context {
    autoradio_https::Context {
        raft: raft.clone(),
        view: view.clone(),
        files: config.https.files.clone(),
        self_signed_file: config.https.is_always_open.then(|| config.data_dir.join("self-signed.pem")),
        certificate: PublicCertificate::default(),
        problems: autoradio_https::Problems::default(),
    }
}

fn playout(files: &autoradio_files::Context, logs: &MountLogs, metrics: &Metrics) -> Playout {
    Playout::new(autoradio_playout::Context {
        data_dir: files.data_dir.clone(),
        raft: files.raft.clone(),
        view: files.view.clone(),
        peers: files.peers.clone(),
        clock: files.clock.clone(),
        logs: logs.clone(),
        library: Library::new(files.clone(), metrics.playout.tracks.clone()),
        problems: files.problems.clone(),
        metrics: metrics.playout.clone(),
        supervisor: files.supervisor.clone(),
    })
}

fn sources_context(
    config: &Config,
    files: &autoradio_files::Context,
    tasks: &TaskTracker,
    metrics: &Metrics,
) -> autoradio_sources::Context {
    let logs = MountLogs::default();
    autoradio_sources::Context {
        config: Arc::new(config.sources()),
        raft: files.raft.clone(),
        view: files.view.clone(),
        peers: files.peers.clone(),
        clock: files.clock.clone(),
        playout: playout(files, &logs, metrics),
        logs,
        file_positions: autoradio_sources::FilePositions::default(),
        transcoders: autoradio_sources::Transcoders::default(),
        intros: autoradio_sources::Intros::default(),
        rendition_formats: autoradio_sources::RenditionFormats::default(),
        problems: files.problems.clone(),
        metrics: metrics.sources.clone(),
        tasks: tasks.clone(),
        supervisor: files.supervisor.clone(),
    }
}

fn stream_context(
    config: &Config,
    sources: &autoradio_sources::Context,
    stop: &CancellationToken,
    metrics: &Metrics,
) -> autoradio_stream::Context {
    autoradio_stream::Context {
        buffer_memory_mib: config.buffer_memory_mib,
        data_dir: config.data_dir.clone(),
        raft: sources.raft.clone(),
        view: sources.view.clone(),
        peers: sources.peers.clone(),
        clock: sources.clock.clone(),
        logs: sources.logs.clone(),
        gap_filler: Arc::new(FallbackFiller(sources.clone())),
        problems: sources.problems.clone(),
        metrics: metrics.stream.clone(),
        stop: stop.clone(),
        tasks: sources.tasks.clone(),
        supervisor: sources.supervisor.clone(),
    }
}

/// The etcd API has no flag with which to give data up.
fn release_data(data: Data) -> autoradio_etcd::ReleaseData {
    Arc::new(move |node| {
        let data = data.clone();
        Box::pin(async move { Ok(data.release(node, false).await.map(drop)?) })
    })
}

fn public_context(http: &autoradio_http::Context, playout: &Playout) -> autoradio_public::Context {
    let stream = http.claims.context();
    autoradio_public::Context {
        access: http.access.clone(),
        data_dir: stream.data_dir.clone(),
        raft: stream.raft.clone(),
        view: stream.view.clone(),
        peers: stream.peers.clone(),
        clock: stream.clock.clone(),
        logs: stream.logs.clone(),
        playout: playout.clone(),
        stop: stream.stop.clone(),
        supervisor: stream.supervisor.clone(),
    }
}

fn history_context(
    config: &Config,
    http: &autoradio_http::Context,
    files: &autoradio_files::Context,
    metrics: &Metrics,
) -> autoradio_history::Context {
    autoradio_history::Context {
        name: config.name.clone(),
        data_dir: config.data_dir.clone(),
        raft: http.raft.clone(),
        view: http.view.clone(),
        peers: http.peers.clone(),
        observer: http.reporter.history.clone(),
        problems: files.problems.clone(),
        notices: files.notices.clone(),
        guard: files.guard.clone(),
        metrics: metrics.history.clone(),
        supervisor: http.supervisor.clone(),
    }
}

fn access_context(config: &Config, stream: &autoradio_stream::Context, metrics: &Metrics) -> autoradio_access::Context {
    autoradio_access::Context {
        config: autoradio_access::Config {
            name: config.name.clone(),
            http_port: config.http_listen.first().map_or(0, std::net::SocketAddr::port),
            own_addresses: config.http_listen.iter().map(|address| address.ip().to_canonical()).collect(),
        },
        raft: stream.raft.clone(),
        view: stream.view.clone(),
        peers: stream.peers.clone(),
        audience: stream.logs.audience().clone(),
        problems: stream.problems.clone(),
        metrics: metrics.access.clone(),
        stop: stream.stop.clone(),
        tasks: stream.tasks.clone(),
        supervisor: stream.supervisor.clone(),
    }
}

fn http_context(
    config: &Config,
    stream: autoradio_stream::Context,
    sources: &autoradio_sources::Context,
    https: &autoradio_https::Context,
    recordings: &Recordings,
    metrics: &Metrics,
) -> autoradio_http::Context {
    let plain_addresses = config.reporting.log_addresses == Addresses::Plain;
    let claims = Claims::new(stream.clone());
    autoradio_http::Context {
        library: sources.playout.library().clone(),
        config: Arc::new(config.http()),
        access: autoradio_access::Access::new(access_context(config, &stream, metrics)),
        ingest: Ingest::start(claims.clone()),
        claims,
        certificate: https.certificate.clone(),
        https_ports: autoradio_http::HttpsPorts::default(),
        extra_ports: autoradio_http::OpenPorts::default(),
        handover: Arc::default(),
        listener_slots: FairLimiter::new(usize::try_from(config.max_clients).unwrap_or(usize::MAX)),
        bandwidth: autoradio_http::Bandwidth::new(Limit {
            mbit_per_s: config.bwlimit_mbit_per_s,
            is_guess: config.detected.bwlimit_is_guess,
        }),
        hls: autoradio_http::HlsListeners::default(),
        rewind: autoradio_http::Rewind::new(recordings.clone()),
        transcoders: sources.transcoders.clone(),
        intros: sources.intros.clone(),
        icecast_state: metrics.icecast.icecast.clone(),
        metrics: metrics.http.clone(),
        reporter: Arc::new(Reporter::new(config.name.clone(), metrics.events.clone(), plain_addresses)),
        raft: stream.raft,
        view: stream.view,
        peers: stream.peers,
        clock: stream.clock,
        logs: stream.logs,
        problems: stream.problems,
        stop: stream.stop,
        tasks: stream.tasks,
        supervisor: stream.supervisor,
    }
}
