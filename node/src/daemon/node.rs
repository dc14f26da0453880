//! [`Node`]: a running cluster member.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::{
    membership::ProcessInstance,
    peer::{Loads, Peers},
    raft::{self, CatalogObserver, ClaimTable, PeerTransport, RaftHandle},
    trust::{JoinToken, Keyring},
    view::{self, ViewHandle},
};
use autoradio_etcd::WatchHub;
use autoradio_machine::{Command, Refusal};
use autoradio_placement::{
    nodes::reach::successor,
    settings::{initial_settings, not_stored},
};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{backoff::Backoff, supervisor::Supervisor};
use autoradio_store::{Consensus, Options, Role};
use tokio::{
    net::TcpListener,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    Bootstrap, StartError, client_port, core_tasks::CoreTasks, data_owner, fd_store, identity, old_peers, ports, ready,
    recover, removed, startup, wrong_cluster,
};
use crate::{config::Config, context::Context};

/// Entries between snapshots (raft-store's default).
const SNAPSHOT_EVERY_ENTRIES: u64 = 5_000;
/// Maximum offset added to the snapshot interval. Each node derives its offset from its id, so nodes take snapshots at
/// different times. The disk load or a failure during a snapshot then does not hit all nodes at once.
const SNAPSHOTS_APART_ENTRIES: u64 = 2_500;
/// The number of log entries before a snapshot that are kept for lagging followers (raft-store's default).
const KEEP_ENTRIES: u64 = 2_000;

// The shutdown timeouts below add up to 10 of the 15 seconds that the watchdog allows.

/// Timeout for a leadership transfer, about ten times its usual duration. Shutdown tries at most twice.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the subsystems get to disconnect sources and listeners and to revoke leases.
const PARTS_STOP: Duration = Duration::from_secs(4);

/// How long the core tasks get to stop.
const CORE_STOP: Duration = Duration::from_secs(1);

/// The shutdown timeout that replaces `PARTS_STOP` and `CORE_STOP` after a connection handover. It is short because
/// listeners get no audio until the next process runs.
const HURRIED_STOP: Duration = Duration::from_millis(500);

/// How long Raft gets to flush and close.
const CONSENSUS_STOP: Duration = Duration::from_secs(3);

/// How a node gets its identity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Start {
    /// Use the identity on disk, or bootstrap from `--initial-cluster`.
    #[default]
    Existing,
    /// Create a new cluster.
    Init,
    /// Join the cluster that the given host belongs to, using a join token.
    JoinByToken(String, JoinToken),
}

/// A running node. If it is dropped without [`Node::stop`], its tasks keep running.
pub struct Node {
    context: Context,
    /// Stops the core tasks. Cancelled after the subsystems have stopped, because their shutdown needs Raft.
    core_stop: CancellationToken,
    core_tasks: TaskTracker,
    fatal: watch::Receiver<Option<String>>,
}

impl Node {
    /// Starts the node from its data on disk, or else as one of the members in `--initial-cluster`.
    ///
    /// # Errors
    /// [`StartError`]; `NotInitialised` if there is no data on disk and no `--initial-cluster`.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        Self::start_as(config, Start::Existing).await
    }

    /// Starts a node, first creating its identity if there is none on disk.
    ///
    /// # Errors
    /// [`StartError`]; `AlreadyMember` if `start` creates or joins a cluster but an identity exists.
    pub async fn start_as(config: Config, start: Start) -> Result<Self, StartError> {
        removed::finish_erasing(&config)
            .map_err(|source| StartError::DataDir { dir: config.data_dir.clone(), source })?;
        recover::finish(&config).await?;
        // A daemon that only waits for `init` or `join` needs no ports, so a port conflict must not stop it.
        if start == Start::Existing && config.initial_cluster.is_empty() && identity::on_disk(&config)?.is_none() {
            return Err(StartError::NotInitialised);
        }
        // Ports first: a node must not become a member and then find that it cannot be reached.
        let peer_listeners = ports::bind_all(&config.peer_listen, "peers", "--listen-peer-urls").await?;
        let client_listeners = client_port::Listeners::open(&config).await?;
        let (saved, sessions) =
            fd_store::receive([&config.http_listen[..], &config.https.listen, &config.rtmp_listen].concat()).await;
        let listeners = autoradio_http::Listeners {
            http: ports::bind_all(&config.http_listen, "sources and listeners", "--http-listen").await?,
            rtmp: ports::bind_all(&config.rtmp_listen, "RTMP sources", "--rtmp-listen").await?,
        };
        let found = identity::find(&config, &start).await?;
        old_peers::check(&config, &found.identity, saved.revision != 0).await?;
        // After the probe, because a refused upgrade must leave the data folder unchanged.
        data_owner::claim(&config.data_dir, &found.identity, found.bootstrap.is_some())
            .map_err(|source| StartError::DataDir { dir: config.data_dir.clone(), source })?;
        config.detected.notes.iter().for_each(|note| tracing::info!("{note}"));
        let core = Core::start(config, found, peer_listeners).await?;
        let node = core.node;
        let started = async {
            client_port::start(&node.context, client_listeners);
            fd_store::catch_up(&node.context, &saved).await;
            node.context.http.access.restore_sessions(sessions);
            startup::start(&node.context, listeners, saved).await
        };
        if let Err(error) = started.await {
            node.stop().await;
            return Err(error);
        }
        fd_store::finish();
        node.context.supervisor.supervise_to_completion("readiness announcer", node.context.clone(), |context, _| {
            Box::pin(ready::announce(context.clone()))
        });
        Ok(node)
    }

    /// The state shared by the node's subsystems.
    #[must_use]
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// Becomes `Some` when Raft has failed permanently. The process must then exit.
    #[must_use]
    pub fn watch_fatal(&self) -> watch::Receiver<Option<String>> {
        self.fatal.clone()
    }

    /// Hands listeners and sources to the next process. The caller must then stop the node.
    pub(super) async fn hand_over_connections(&self) {
        // Transfer leadership while the connections are still being served.
        self.transfer_leadership().await;
        if let Err(error) = fd_store::save(&self.context).await {
            tracing::error!(%error, "cannot hand over listeners and sources; they must reconnect");
        }
    }

    /// Stops the node: listeners and sources first, Raft last. Takes at most ten seconds, even if a task is stuck.
    pub async fn stop(self) {
        self.context.metrics.life.set_ready(false);
        let is_handover = self.context.http.handover.frozen.is_cancelled();
        if !is_handover {
            self.transfer_leadership().await;
        }
        for (stop, tasks, usual) in
            [(&self.context.stop, &self.context.tasks, PARTS_STOP), (&self.core_stop, &self.core_tasks, CORE_STOP)]
        {
            let limit = if is_handover { HURRIED_STOP } else { usual };
            stop.cancel();
            tasks.close();
            if timeout(limit, tasks.wait()).await.is_err() {
                tracing::warn!(tasks = tasks.len(), "some tasks did not stop within {limit:?}; abandoning them");
            }
        }
        // Transfer leadership again, because this node may have been re-elected while its tasks stopped.
        if !is_handover {
            self.transfer_leadership().await;
        }
        match timeout(CONSENSUS_STOP, self.context.raft.consensus().shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "Raft did not stop cleanly"),
            Err(_) => tracing::warn!("Raft did not stop within {CONSENSUS_STOP:?}"),
        }
    }
}

impl Node {
    /// Transfers leadership, so that the other nodes need not wait for an election timeout.
    async fn transfer_leadership(&self) {
        let raft = &self.context.raft;
        if !raft.is_leader() || raft.status().voters.len() < 2 {
            return;
        }
        // Prefer a successor that the other nodes can reach. If reachability is unknown, choose the longest log.
        let to = successor(&self.context.view.now(), &raft.status().matched);
        match raft.transfer_leadership(to, TRANSFER_TIMEOUT).await {
            Ok(to) => tracing::info!(to = %format_args!("{to:x}"), "transferred leadership"),
            Err(error) => tracing::warn!(%error, "cannot transfer leadership; the other nodes will elect a leader"),
        }
    }
}

/// Raft, peer connections and the cluster view, on which all subsystems depend.
struct Core {
    node: Node,
}

impl Core {
    async fn start(
        config: Config,
        found: identity::NodeIdentity,
        listeners: Vec<TcpListener>,
    ) -> Result<Self, StartError> {
        let config = Arc::new(config);
        let watch_hub = Arc::new(WatchHub::default());
        let claims = ClaimTable::new(found.identity.node_id);
        let observer = CatalogObserver::new(claims.clone(), vec![watch_hub.clone()]);
        let first = identity::first_urls(found.bootstrap.as_ref());
        let keyring = Keyring::open(&config.data_dir, &found.identity)?;
        let peers = Peers::new(found.identity.clone(), keyring, first, claims.watch_catalog());
        peers.own_entry().send_replace(config.entry());
        let transport = Arc::new(PeerTransport::new(peers.clone()));
        let options = Options {
            heartbeat: config.heartbeat,
            election: config.election,
            snapshot_every_entries: SNAPSHOT_EVERY_ENTRIES + found.identity.node_id % SNAPSHOTS_APART_ENTRIES,
            keep_entries: KEEP_ENTRIES,
            level: config.level,
            ..Options::new(identity::raft_dir(&config))
        };
        let consensus = Consensus::open(options, found.identity.clone(), transport, observer.clone()).await?;
        // Publish the state once, because the entries on disk were applied before the observer was watching.
        consensus.read(|machine| observer.publish(machine));
        let (identity, quota_bytes) = (found.identity.clone(), config.keeping.quota_bytes);
        let raft = RaftHandle::new(consensus, identity, peers.clone(), claims, quota_bytes, config.given.clone());
        let loads = Loads::new(found.identity.node_id);
        let process = ProcessInstance::new()?;
        let (views, view) = ViewHandle::channel(view::build_view(&raft, &loads));
        let context = Context::new(config, raft, view, watch_hub);
        let (core_stop, core_tasks, fatal) = (CancellationToken::new(), TaskTracker::new(), watch::Sender::new(None));
        let node = Node { context, core_stop, core_tasks, fatal: fatal.subscribe() };
        let spawn =
            CoreTasks { context: &node.context, loads: &loads, process: &process, supervisor: node.core_supervisor() };
        spawn.serve(listeners);
        spawn.consensus_tasks();
        spawn.reporting_tasks(views);
        spawn.trim_memory();
        spawn.watch_fatal(fatal);
        if let Err(error) = node.finish_bootstrap(found.bootstrap).await {
            node.stop().await;
            return Err(error);
        }
        Ok(Self { node })
    }
}

impl Node {
    /// The supervisor of the core tasks, which stop after the subsystems.
    fn core_supervisor(&self) -> Supervisor {
        let broken = self.context.metrics.broken_tasks_total.clone();
        Supervisor::new(self.core_tasks.clone(), self.core_stop.clone(), broken)
    }

    /// Finishes the node's bootstrap, if it is incomplete.
    async fn finish_bootstrap(&self, record: Option<Bootstrap>) -> Result<(), StartError> {
        let Some(record) = record else { return Ok(()) };
        if record.founder {
            self.context.raft.consensus().bootstrap(record.urls()).await?;
        }
        self.core_supervisor().supervise_to_completion(
            "bootstrap",
            (self.context.clone(), record),
            |(context, record), stop| {
                Box::pin(async move {
                    let looking = wrong_cluster::watch(context.clone(), record.clone());
                    stop.run_until_cancelled(async { tokio::join!(complete_bootstrap(context, record), looking) })
                        .await;
                })
            },
        );
        Ok(())
    }
}

/// On a founding leader, proposes the cluster's first command and settings. Deletes the bootstrap record once the log
/// holds them.
async fn complete_bootstrap(context: &Context, record: &Bootstrap) {
    let raft = &context.raft;
    let mut status = raft.watch_status();
    let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
    loop {
        let is_member = raft.read(|machine| machine.cluster_id().is_some())
            && raft.catalog().members.contains_key(&record.identity.node_id);
        let missing = not_stored(&raft.catalog().settings, &initial_settings(raft.configured_settings()));
        let is_decided = !record.founder || missing.is_empty();
        if is_member && is_decided {
            let config = context.config.clone();
            let forgotten = tokio::task::spawn_blocking(move || Bootstrap::forget(&config.data_dir)).await;
            if let Err(error) = forgotten.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
                tracing::warn!(%error, "cannot delete the bootstrap record; this is harmless");
            }
            return;
        }
        if record.founder && status.latest().role == Role::Leader {
            let done = if is_member {
                raft::init_settings(raft, &missing).await
            } else {
                raft.propose(Command::Init(record.init_request())).await.map(drop)
            };
            match done {
                Ok(()) => continue,
                Err(error) if matches!(error.refusal(), Some(Refusal::AlreadyInitialised)) => {}
                Err(error) => tracing::warn!(%error, "cannot initialize the cluster yet; retrying"),
            }
        }
        // Also wake on a timer, because becoming a member does not change the Raft status.
        tokio::select! {
            Ok(()) = status.changed() => {}
            () = sleep(backoff.next_delay()) => {}
        }
    }
}
