//! This node's view of the cluster: an immutable snapshot that is replaced as a whole.

use std::{sync::Arc, time::Duration};

use autoradio_placement::{
    ClusterView,
    cluster_log::{Chronicle, Line},
    reach::Told,
};
use autoradio_runtime::aligned;
use autoradio_store::RaftStatus;
use autoradio_watched::{News, Watched};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{peer::Loads, raft::RaftHandle};

/// The newest [`ClusterView`], and a way to wait for the next. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ViewHandle {
    receiver: watch::Receiver<Arc<ClusterView>>,
}

impl ViewHandle {
    /// Creates a handle, and the sender with which one task publishes views.
    #[must_use]
    pub fn channel(first: ClusterView) -> (watch::Sender<Arc<ClusterView>>, Self) {
        let (sender, receiver) = watch::channel(Arc::new(first));
        (sender, Self { receiver })
    }

    /// The latest view.
    #[must_use]
    pub fn now(&self) -> Arc<ClusterView> {
        self.receiver.value()
    }

    /// The latest view, with Raft's current voters and leader. Views lag Raft by some milliseconds, and a member's
    /// removal must be checked against the current membership.
    #[must_use]
    pub fn with_current_voters(&self, raft: &RaftHandle) -> ClusterView {
        let RaftStatus { leader, voters, voter_sets, .. } = raft.status();
        ClusterView { quorum: leader.is_some(), leader, voters, voter_sets, ..ClusterView::clone(&self.now()) }
    }

    /// Subscribes to later views. A receiver may skip views, but always sees the newest.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterView>> {
        self.receiver.clone()
    }
}

/// The longest time between two views. Load reports age, and their counters change, without triggering a rebuild.
const REFRESH: Duration = Duration::from_millis(500);

/// The shortest time between two views. With a thousand mounts, building a view is expensive.
const SETTLE: Duration = Duration::from_millis(20);

/// Logs each change in the cluster's state once, until `stop`.
pub fn tell(
    view: ViewHandle,
    raft: RaftHandle,
    chronicle: &mut Chronicle,
    stop: CancellationToken,
) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let mut pictures = view.watch();
        loop {
            for line in chronicle.look(&pictures.latest(), raft.now_ms()) {
                match line {
                    Line::Warn(text) => tracing::warn!("{text}"),
                    Line::Info(text) => tracing::info!("{text}"),
                }
            }
            if !matches!(stop.run_until_cancelled(pictures.changed()).await, Some(Ok(()))) {
                return;
            }
        }
    })
}

/// Builds a view from the current state.
#[must_use]
pub fn picture(raft: &RaftHandle, loads: &Loads) -> ClusterView {
    let (me, status) = (raft.node_id(), raft.status());
    let mut told = loads.told();
    // This node's own reachability data is newer than its last report.
    let unreached = Arc::new(raft.peers().doors().unreached());
    told.insert(me, Told { unreached, ..Told::default() });
    ClusterView {
        me,
        catalog: raft.catalog(),
        settings: raft.settings(),
        quorum: status.leader.is_some(),
        leader: status.leader,
        voters: status.voters,
        voter_sets: status.voter_sets,
        loads: loads.heard(),
        told,
    }
}

/// Whether `view` matches the Raft status. Most status fields change with every entry and are not part of a view.
fn shows(view: &ClusterView, status: &RaftStatus) -> bool {
    view.leader == status.leader && view.voter_sets == status.voter_sets
}

/// Publishes a new view after every significant change, until `stop`.
pub fn keep_view(
    raft: RaftHandle,
    loads: Loads,
    sender: watch::Sender<Arc<ClusterView>>,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut catalog, mut status, mut reports) = (raft.watch_catalog(), raft.watch_status(), loads.watch());
        loop {
            catalog.mark_unchanged();
            reports.mark_unchanged();
            let shown = Arc::new(picture(&raft, &loads));
            sender.send_replace(shown.clone());
            tokio::select! {
                () = stop.cancelled() => return,
                () = aligned::sleep(REFRESH) => continue,
                Ok(()) = catalog.changed() => {}
                Ok(_) = status.until(|status| !shows(&shown, status)) => {}
                Ok(()) = reports.changed() => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(SETTLE)).await.is_none() {
                return;
            }
        }
    })
}

//~ REFRESH>REFRESH_INTERVAL_MAX SETTLE>REFRESH_INTERVAL_MIN tell>log_cluster_changes pictures>views picture>build_view shows>is_current shown>published keep_view>publish_views
