//! [`Daemon`] owns the admin socket and, once started, the node. `init` and `join` start the node inside a waiting
//! daemon, without a new process.

use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use autoradio_admin::{self as admin, NewCluster, NoNode};
use autoradio_etcd::server::{self, Limits, Listener, request_filter};
use autoradio_machine::{Command, Machine, Settings, hex_id};
use autoradio_placement::settings::differences;
use autoradio_proto::admin::{SetupReply, setup_server::SetupServer};
use autoradio_runtime::supervisor::Supervisor;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use prometheus_client::metrics::counter::Counter;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    Node, Start, StartError,
    data_dir_lock::DataDirLock,
    identity,
    join_progress::settled,
    recover,
    recovery_handle::RecoveryHandle,
    removed,
    setup::SetupService,
    socket::{self, OwnSocket},
    start_wait,
};
use crate::{
    config::Config,
    context::{Context, NodeState, admin_handle},
};

/// How long the daemon waits for its node to stop. The node needs at most ten seconds.
const NODE_STOP: Duration = Duration::from_secs(11);

/// How long admin socket clients get to receive their responses at shutdown.
const SOCKET_STOP: Duration = Duration::from_secs(1);

/// Why the daemon could not set up its node.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// The node did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// A restore or a recovery has stored a new cluster, whose node did not start.
    #[error(transparent)]
    Made(StartError),
    /// The node started but has not finished joining. It keeps trying.
    #[error(
        "the node is running but not ready after {limit:?}: {what}. The node keeps retrying; run radioctl status \
         on another node for details"
    )]
    NotSettled {
        /// A description of the step that has not completed, and of the nodes that this node is waiting for.
        what: String,
        /// How long the daemon waited.
        limit: Duration,
    },
}

/// A handle to the daemon. Cheap to clone.
#[derive(Clone)]
pub struct Daemon {
    inner: Arc<Inner>,
}

/// Reloads the configuration. May block.
type ReadConfig = fn() -> Result<Config, String>;

struct Inner {
    config: watch::Sender<Config>,
    read_config: OnceLock<ReadConfig>,
    node: Mutex<Option<Node>>,
    context: watch::Sender<NodeState>,
    stop: CancellationToken,
    tasks: TaskTracker,
    socket: Option<OwnSocket>,
    /// The data directory's lock. Declared last, so that all other fields are dropped before it is released.
    _folder: DataDirLock,
}

impl Daemon {
    /// Locks the data directory, waiting for a previous daemon to exit, and opens the admin socket if one is
    /// configured.
    ///
    /// # Errors
    /// [`StartError::FolderInUse`], [`StartError::Socket`].
    pub async fn open(config: Config) -> Result<Self, StartError> {
        let folder = DataDirLock::take(&config.data_dir).await?;
        let (listener, socket) = match &config.admin_socket {
            Some(path) => socket::bind(path).await.map(|(listener, own)| (Some(listener), Some(own)))?,
            None => (None, None),
        };
        let inner = Inner {
            config: watch::Sender::new(config),
            read_config: OnceLock::new(),
            node: Mutex::default(),
            context: watch::Sender::new(Err(NoNode::Starting)),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            socket,
            _folder: folder,
        };
        let daemon = Self { inner: Arc::new(inner) };
        if let Some(listener) = listener {
            let setup = SetupServer::new(SetupService { daemon: daemon.clone() });
            let node = admin_handle(daemon.watch_context());
            let keep = admin::keep_service(node.clone(), Box::new(RecoveryHandle(daemon.clone())));
            let services = admin::services(&node).add_service(keep).add_service(admin::trust_service(node));
            let state = daemon.watch_context();
            let services = start_wait::delay(services, move || start_wait::is_starting(&state.value()));
            // The setup service does not wait, because it reports the progress of a start.
            let router = services.add_service(setup).prepare().into_axum_router();
            let router = router.reset_fallback().fallback(request_filter::unknown);
            let limits = Limits::with_connections(daemon.config().places.admin);
            let own = (Listener::Unix(listener), router, limits);
            daemon.supervisor().supervise("admin socket", own, |(listener, router, limits), stop| {
                Box::pin(server::serve(listener, router.clone(), *limits, stop))
            });
        }
        Ok(daemon)
    }

    /// The configuration that the node starts with.
    pub(crate) fn config(&self) -> Config {
        self.inner.config.value()
    }

    /// Sets the function that reloads the configuration before the node starts. The reload is needed because the
    /// package starts the daemon before the operator can write any configuration.
    pub(crate) fn set_config_loader(&self, read: ReadConfig) {
        self.inner.read_config.get_or_init(|| read);
    }

    /// Reloads the configuration, unless the node is already running.
    pub(crate) async fn reload_config(&self) -> Result<(), String> {
        let Some(read) = self.inner.read_config.get().filter(|_| self.inner.context.value().is_err()) else {
            return Ok(());
        };
        let config = tokio::task::spawn_blocking(*read).await.map_err(|error| error.to_string())??;
        if config.data_dir != self.config().data_dir {
            return Err("data-dir was changed; restart the daemon first: systemctl restart autoradio-node".into());
        }
        drop(self.inner.config.send_replace(config));
        Ok(())
    }

    /// Starts the node. For `init` and `join`, also waits until it is a full member. If the node is already running,
    /// the reply reports that.
    pub async fn start(&self, start: Start) -> Result<SetupReply, SetupError> {
        self.start_with_settings(start, Settings::new()).await
    }

    /// Like [`Self::start`], with cluster-wide settings from the client's options.
    pub(super) async fn start_with_settings(
        &self,
        start: Start,
        overrides: Settings,
    ) -> Result<SetupReply, SetupError> {
        let began = Instant::now();
        let mut slot = self.inner.node.lock().await;
        if let Some(node) = &*slot {
            return Ok(reply(node.context(), true, began));
        }
        // Joining can take a minute, so shutdown cancels it. The progress made so far is already on disk.
        let mut config = self.config();
        config.given.extend(overrides);
        self.publish(Err(NoNode::Starting));
        let starting = Node::start_as(config, start.clone());
        let started = self.inner.stop.run_until_cancelled(starting).await.unwrap_or(Err(StartError::Stopped));
        let node = started.inspect_err(|_| {
            let absent = if self.inner.stop.is_cancelled() { NoNode::Stopping } else { NoNode::NotMember };
            self.publish(Err(absent));
        })?;
        let context = node.context().clone();
        *slot = Some(node);
        drop(slot);
        self.publish(Ok(context.clone()));
        self.watch_removal(context.clone());
        if start != Start::Existing {
            settled(&context, start == Start::Init).await?;
        }
        Ok(reply(&context, false, began))
    }

    /// Publishes the node's state to the admin services.
    fn publish(&self, presence: NodeState) {
        drop(self.inner.context.send_replace(presence));
    }

    /// Stops the node when it is removed from its cluster. The daemon then waits for `init` or `join`.
    fn watch_removal(&self, context: Context) {
        self.supervisor().supervise_to_completion(
            "removal monitor",
            (self.clone(), context),
            |(daemon, context), _| {
                Box::pin(async move {
                    let stopped = context.stop.clone();
                    let waited = stopped.run_until_cancelled(removed::wait(context)).await;
                    if waited.is_some() && !daemon.inner.stop.is_cancelled() {
                        daemon.stop_removed_node(context).await;
                    }
                })
            },
        );
    }

    /// The supervisor of the daemon's tasks, which outlive the node.
    pub(crate) fn supervisor(&self) -> Supervisor {
        Supervisor::new(self.inner.tasks.clone(), self.inner.stop.clone(), Counter::default())
    }

    async fn stop_removed_node(&self, context: &Context) {
        let mut slot = self.inner.node.lock().await;
        let is_it = |node: &Node| node.context().raft.node_id() == context.raft.node_id();
        let Some(node) = slot.take_if(|node| is_it(node)) else { return };
        self.publish(Err(NoNode::Stopping));
        node.stop().await;
        let (config, cluster_id) = (self.config(), context.raft.cluster_id());
        let kept = tokio::task::spawn_blocking(move || removed::erase(&config, cluster_id)).await;
        self.publish(Err(NoNode::NotMember));
        removed::report(context, &kept.unwrap_or_else(|error| Err(std::io::Error::other(error))));
    }

    /// Runs multi-step work in its own task, so that a client that disconnects cannot leave a half-created node.
    ///
    /// # Errors
    /// The work failed or panicked.
    pub(crate) async fn run_detached<T: Send + 'static, F>(&self, work: impl FnOnce(Self) -> F) -> Result<T, SetupError>
    where
        F: Future<Output = Result<T, SetupError>> + Send + 'static,
    {
        self.inner.tasks.spawn(work(self.clone())).await.map_err(panicked)?
    }

    /// Creates and starts a cluster from a backup. The daemon must not be a cluster member.
    pub(super) async fn restore(&self, state: Machine) -> Result<NewCluster, SetupError> {
        self.reload_config().await.map_err(|reason| StartError::Part { part: "the node", reason })?;
        let slot = self.inner.node.lock().await;
        let found = match &*slot {
            Some(node) => Some(node.context().raft.cluster_id()),
            None => identity::on_disk(&self.config())?.map(|found| found.identity.cluster_id),
        };
        if let Some(cluster_id) = found {
            return Err(StartError::AlreadyMember { cluster_id }.into());
        }
        let config = self.config();
        let made = tokio::task::spawn_blocking(move || recover::make(&config, state)).await.map_err(panicked)??.0;
        drop(slot);
        self.start_made().await?;
        Ok(made)
    }

    /// Creates and starts a cluster from this node's data. Also returns where the old data is kept.
    ///
    /// # Errors
    /// [`SetupError`]. If the recovery fails, the node is restarted with its old data.
    pub(super) async fn recover(&self, gaps: Vec<Command>) -> Result<(NewCluster, PathBuf), SetupError> {
        let mut slot = self.inner.node.lock().await;
        let node = slot.take().ok_or(StartError::NotInitialised)?;
        self.publish(Err(NoNode::Starting));
        node.stop().await;
        let recovered = recover::recover(&self.config(), gaps).await;
        drop(slot);
        match recovered {
            Ok(made) => {
                self.start_made().await?;
                Ok(made)
            }
            Err(error) => {
                self.start(Start::Existing).await?;
                Err(error.into())
            }
        }
    }

    async fn start_made(&self) -> Result<(), SetupError> {
        let started = async {
            self.start(Start::Existing).await?;
            let context = self.inner.context.value().map_err(|_| StartError::Stopped)?;
            settled(&context, false).await
        };
        started.await.map_err(|error| match error {
            SetupError::Start(error) => SetupError::Made(error),
            other => other,
        })
    }

    /// Tracks the tasks that the daemon waits for when it stops.
    pub(super) fn tasks(&self) -> &TaskTracker {
        &self.inner.tasks
    }

    /// The current value of [`Self::watch_context`].
    pub(super) fn node_state(&self) -> NodeState {
        self.inner.context.value()
    }

    /// Subscribes to the node's context. While no node is running, the channel holds the reason instead of a context.
    #[must_use]
    pub fn watch_context(&self) -> watch::Receiver<NodeState> {
        self.inner.context.subscribe()
    }

    /// Waits until Raft fails permanently, and returns the reason.
    pub async fn fatal(&self) -> String {
        let mut contexts = self.watch_context();
        let mut fatal = loop {
            if let Some(node) = &*self.inner.node.lock().await {
                break node.watch_fatal();
            }
            if contexts.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        match fatal.until(Option::is_some).await {
            Ok(reason) => reason.unwrap_or_default(),
            // Wait forever: the node was stopped on purpose, which is not a failure.
            Err(_) => std::future::pending().await,
        }
    }

    /// Hands listeners and sources to the next process. The caller must then stop the daemon.
    pub(crate) async fn hand_over_connections(&self) {
        if let Some(node) = &*self.inner.node.lock().await {
            node.hand_over_connections().await;
        }
    }

    /// Stops the node and closes the socket. Takes at most twelve seconds, even if a task is stuck.
    pub async fn stop(self) {
        self.inner.stop.cancel();
        self.publish(Err(NoNode::Stopping));
        let stopped = async {
            // Taking the lock may wait for a task that is starting or stopping the node.
            let node = self.inner.node.lock().await.take();
            if let Some(node) = node {
                node.stop().await;
            }
        };
        if timeout(NODE_STOP, stopped).await.is_err() {
            tracing::warn!("the node did not stop within {NODE_STOP:?}; abandoning it");
        }
        self.inner.tasks.close();
        if timeout(SOCKET_STOP, self.inner.tasks.wait()).await.is_err() {
            tracing::debug!("disconnected the remaining admin socket clients");
        }
        if let Some(socket) = &self.inner.socket {
            socket.remove();
        }
    }
}

/// The error for a task that panicked.
fn panicked(error: tokio::task::JoinError) -> StartError {
    StartError::Part { part: "the new cluster", reason: error.to_string() }
}

fn reply(context: &Context, already: bool, began: Instant) -> SetupReply {
    let voter = context.raft.status().voters.contains(&context.raft.node_id());
    let differing = differences(&context.raft.catalog().settings, context.raft.configured_settings());
    SetupReply {
        already,
        cluster_id: hex_id(context.raft.cluster_id()),
        node_id: hex_id(context.raft.node_id()),
        role: if voter { "voter" } else { "learner" }.into(),
        took_ms: u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX),
        warnings: [context.config.detected.notes.clone(), differing].concat(),
        name: context.config.name.clone(),
    }
}
