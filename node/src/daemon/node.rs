//! [`Node`]: everything of one node that is a member of a cluster.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::{
    membership::Process,
    peer::{Loads, Peers},
    raft::{self, CatalogObserver, ClaimTable, PeerTransport, RaftHandle},
    trust::{JoinToken, Keyring, Wire},
    view::{self, ViewHandle},
};
use autoradio_etcd::WatchHub;
use autoradio_machine::{Command, Refusal, Setting};
use autoradio_placement::{
    reach::successor,
    settings::{founding, undecided},
};
use autoradio_runtime::{backoff::Backoff, supervisor::Lasting};
use autoradio_store::{Consensus, Options, Role};
use autoradio_watched::News;
use tokio::{
    net::TcpListener,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    Founding, StartError, client_port, core_tasks::CoreTasks, fd_store, first_release, identity, ports, ready, recover,
    startup, wrong_cluster,
};
use crate::{config::Config, context::Context};

/// Entries between snapshots, and kept behind one for followers that lag (raft-store's defaults).
const SNAPSHOT_EVERY_ENTRIES: u64 = 5_000;
/// Up to so many more by a node's id, so that not all write theirs at the same entry: it costs a disk, and whatever goes
/// wrong with one must not go wrong everywhere at once.
const SNAPSHOTS_APART_ENTRIES: u64 = 2_500;
/// See [`SNAPSHOT_EVERY_ENTRIES`].
const KEEP_ENTRIES: u64 = 2_000;

/// What a node without TLS says at every start.
const PLAIN: &str = "connections between the nodes of this cluster are not encrypted, nor does anybody prove who he is: \
    whoever reaches port 2380 owns the cluster. Turn it to TLS, without an interruption, by: radioctl cluster secure";

// What stopping may take: ten seconds in all, of the fifteen that the process has (`watchdog::Ending`).

/// How long stopping waits for another node to lead, at most twice: ten times what it takes.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(1);

/// How long the node's parts are given to end: sources and listeners are told, and leases given back.
const PARTS_STOP: Duration = Duration::from_secs(4);

/// And the tasks that they stand on.
const CORE_STOP: Duration = Duration::from_secs(1);

/// In place of each of these two where listeners were left to the next process: they stand still until that runs.
const HURRIED_STOP: Duration = Duration::from_millis(500);

/// How long the consensus is given to flush and close.
const CONSENSUS_STOP: Duration = Duration::from_secs(3);

/// How a node that is not on disk yet comes to be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Start {
    /// As it is on disk, or as `--initial-cluster` has it.
    #[default]
    Found,
    /// As the first member of a new cluster.
    Init,
    /// As a member of the cluster that this host is of, without TLS.
    Join(String),
    /// As a member of the cluster that this host is of, by a join token.
    JoinByToken(String, JoinToken),
}

/// A node that runs. Dropping it without [`Node::stop`] leaves its tasks to the runtime.
pub struct Node {
    context: Context,
    /// The consensus' last: cancelled after the parts have ended, since they use it to say good-bye.
    core_stop: CancellationToken,
    core_tasks: TaskTracker,
    fatal: watch::Receiver<Option<String>>,
}

impl Node {
    /// Starts the node that is on disk, or that `--initial-cluster` lists.
    ///
    /// # Errors
    /// [`StartError`]; `NotInitialised` where there is neither.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        Self::start_as(config, Start::Found).await
    }

    /// Starts a node, and makes it somebody first where it is not on disk.
    ///
    /// # Errors
    /// [`StartError`]; `AlreadyMember` where it is on disk and `start` is not [`Start::Found`].
    pub async fn start_as(config: Config, start: Start) -> Result<Self, StartError> {
        recover::finish(&config).await?;
        // Who only waits needs no port, and is not ended by one that is taken.
        if start == Start::Found && config.initial_cluster.is_empty() && identity::on_disk(&config)?.is_none() {
            return Err(StartError::NotInitialised);
        }
        // Ports first: a node must not become a member and then find that it cannot be reached.
        let peer_listeners = ports::bind_all(&config.peer_listen, "peers", "--listen-peer-urls").await?;
        let client_listeners = client_port::Listeners::open(&config).await?;
        let saved = fd_store::receive([&config.http_listen[..], &config.https.listen].concat()).await;
        let front_listeners = ports::bind_all(&config.http_listen, "sources and listeners", "--http-listen").await?;
        let found = identity::find(&config, &start).await?;
        // Handed-over listeners must not wait for a probe, and the first release hands nothing over.
        if saved.revision == 0 {
            first_release::check_peers(&config, &found.identity).await?;
        }
        config.detected.notes.iter().for_each(|note| tracing::info!("{note}"));
        let core = Core::start(config, found, peer_listeners).await?;
        let node = core.node;
        let started = async {
            client_port::start(&node.context, client_listeners);
            fd_store::catch_up(&node.context, &saved).await;
            startup::start(&node.context, front_listeners, saved).await
        };
        if let Err(error) = started.await {
            node.stop().await;
            return Err(error);
        }
        fd_store::finish();
        node.context.lasting.finish("the word that this node is ready", node.context.clone(), |context, _| {
            Box::pin(ready::announce(context.clone()))
        });
        Ok(node)
    }

    /// What the node's parts share.
    #[must_use]
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// Becomes `Some` when the consensus stopped for good: the process must end.
    #[must_use]
    pub fn watch_fatal(&self) -> watch::Receiver<Option<String>> {
        self.fatal.clone()
    }

    /// Leaves listeners and sources to the next process; the node has to be stopped then.
    pub(super) async fn leave_connections(&self) {
        // While they are still served.
        self.hand_over().await;
        if let Err(error) = fd_store::leave(&self.context).await {
            tracing::error!(%error, "listeners and sources could not be handed over; they have to connect anew");
        }
    }

    /// Stops the node: listeners and sources first, the consensus last. Takes at most ten seconds, whatever is stuck.
    pub async fn stop(self) {
        self.context.metrics.life.set_ready(false);
        let hurries = self.context.http.handover.frozen.is_cancelled();
        if !hurries {
            self.hand_over().await;
        }
        for (stop, tasks, usual) in
            [(&self.context.stop, &self.context.tasks, PARTS_STOP), (&self.core_stop, &self.core_tasks, CORE_STOP)]
        {
            let limit = if hurries { HURRIED_STOP } else { usual };
            stop.cancel();
            tasks.close();
            if timeout(limit, tasks.wait()).await.is_err() {
                tracing::warn!(tasks = tasks.len(), "some tasks did not end in {limit:?}; left behind");
            }
        }
        // It may have been chosen again meanwhile.
        if !hurries {
            self.hand_over().await;
        }
        match timeout(CONSENSUS_STOP, self.context.raft.consensus().shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "the consensus did not stop cleanly"),
            Err(_) => tracing::warn!("the consensus did not stop in {CONSENSUS_STOP:?}"),
        }
    }
}

impl Node {
    /// Lets another node lead, so that nobody has to miss this one first.
    async fn hand_over(&self) {
        let raft = &self.context.raft;
        if !raft.leads() || raft.status().voters.len() < 2 {
            return;
        }
        // Whom the others reach; where that is not known, whoever has most of the log.
        let to = successor(&self.context.view.now(), &raft.status().matched);
        match raft.hand_over(to, HAND_OVER_LIMIT).await {
            Ok(to) => tracing::info!(to = %format_args!("{to:x}"), "leadership is handed over"),
            Err(error) => tracing::warn!(%error, "leadership could not be handed over; the others elect a leader"),
        }
    }
}

/// Consensus, connections and view: what the parts stand on.
struct Core {
    node: Node,
}

impl Core {
    async fn start(config: Config, found: identity::Found, listeners: Vec<TcpListener>) -> Result<Self, StartError> {
        let config = Arc::new(config);
        let watch_hub = Arc::new(WatchHub::default());
        let claims = ClaimTable::new(found.identity.node_id);
        let observer = CatalogObserver::new(claims.clone(), vec![watch_hub.clone()]);
        let first = identity::first_urls(found.birth.as_ref());
        let keyring = Keyring::open(&config.data_dir, &found.identity)?;
        if keyring.wire() == Wire::Plain {
            tracing::warn!("{PLAIN}");
        }
        let peers = Peers::new(found.identity.clone(), keyring, first, claims.watch_catalog());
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
        first_release::record_if_done(&config, &consensus).await;
        // What was on disk was applied before anybody watched.
        consensus.read(|machine| observer.publish(machine));
        let (identity, quota_bytes) = (found.identity.clone(), config.keeping.quota_bytes);
        let raft = RaftHandle::new(consensus, identity, peers.clone(), claims, quota_bytes, config.given.clone());
        let loads = Loads::new(found.identity.node_id);
        let process = Process::new()?;
        let (pictures, view) = ViewHandle::channel(view::picture(&raft, &loads));
        let context = Context::new(config, raft, view, watch_hub);
        let (core_stop, core_tasks, fatal) = (CancellationToken::new(), TaskTracker::new(), watch::Sender::new(None));
        let node = Node { context, core_stop, core_tasks, fatal: fatal.subscribe() };
        let spawn =
            CoreTasks { context: &node.context, loads: &loads, process: &process, lasting: node.core_lasting() };
        spawn.serve(listeners);
        spawn.consensus_tasks();
        spawn.tell_and_show(pictures);
        spawn.watch_fatal(fatal);
        if let Err(error) = node.grow_up(found.birth).await {
            node.stop().await;
            return Err(error);
        }
        Ok(Self { node })
    }
}

impl Node {
    /// The owner of the tasks that end after the parts.
    fn core_lasting(&self) -> Lasting {
        let broken = self.context.metrics.broken_tasks_total.clone();
        Lasting::new(self.core_tasks.clone(), self.core_stop.clone(), broken)
    }

    /// Does what is left of the node's birth.
    async fn grow_up(&self, birth: Option<Founding>) -> Result<(), StartError> {
        let Some(birth) = birth else { return Ok(()) };
        if birth.founder {
            self.context.raft.consensus().bootstrap(birth.urls()).await?;
        }
        self.core_lasting().finish("this node's birth", (self.context.clone(), birth), |(context, birth), stop| {
            Box::pin(async move {
                let looking = wrong_cluster::watch(context.clone(), birth.clone());
                stop.run_until_cancelled(async { tokio::join!(settle(context, birth), looking) }).await;
            })
        });
        Ok(())
    }
}

/// Proposes the cluster's first command and settings if it falls to this node, and forgets the birth when the log says it all.
async fn settle(context: &Context, birth: &Founding) {
    let raft = &context.raft;
    let mut status = raft.watch_status();
    let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
    loop {
        let is_member = raft.read(|machine| machine.cluster_id().is_some())
            && raft.catalog().members.contains_key(&birth.identity.node_id);
        let is_decided = !birth.founder || raft.catalog().settings.len() >= Setting::ALL.len();
        if is_member && is_decided {
            let config = context.config.clone();
            let forgotten = tokio::task::spawn_blocking(move || Founding::forget(&config.data_dir)).await;
            if let Err(error) = forgotten.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
                tracing::warn!(%error, "the file about this node's birth could not be removed; it does no harm");
            }
            return;
        }
        if birth.founder && status.latest().role == Role::Leader {
            let done = if is_member {
                raft::decide(raft, &undecided(&raft.catalog().settings, &founding(raft.given()))).await
            } else {
                raft.propose(Command::Init(birth.init_request())).await.map(drop)
            };
            match done {
                Ok(()) => continue,
                Err(error) if matches!(error.refusal(), Some(Refusal::AlreadyInitialised)) => {}
                Err(error) => tracing::warn!(%error, "the cluster could not be begun yet; trying again"),
            }
        }
        // News of the consensus, or a while: being made a member does not show in the status.
        tokio::select! {
            Ok(()) = status.changed() => {}
            () = sleep(backoff.step()) => {}
        }
    }
}
