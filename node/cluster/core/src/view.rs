//! This node's view of the cluster: an immutable snapshot that is replaced as a whole.

use std::{sync::Arc, time::Duration};

use autoradio_placement::{
    ClusterView,
    nodes::{moved, reach::ReachabilityReport},
    status::cluster_log::{ClusterLog, Line},
};
use autoradio_runtime::aligned;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_store::RaftStatus;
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

/// The longest time between two views. A periodic rebuild is needed because the ages and counters of load reports
/// change without a notification.
const REFRESH_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// The shortest time between two views. With a thousand mounts, building a view is expensive.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// Logs each change in the cluster's state once. Runs until `stop` is cancelled.
pub fn log_cluster_changes(
    view: ViewHandle,
    raft: RaftHandle,
    chronicle: &mut ClusterLog,
    stop: CancellationToken,
) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let mut views = view.watch();
        loop {
            for line in chronicle.poll(&views.latest(), raft.now_ms()) {
                match line {
                    Line::Warn(text) => tracing::warn!("{text}"),
                    Line::Info(text) => tracing::info!("{text}"),
                }
            }
            if !matches!(stop.run_until_cancelled(views.changed()).await, Some(Ok(()))) {
                return;
            }
        }
    })
}

/// Builds a view from the current state.
#[must_use]
pub fn build_view(raft: &RaftHandle, loads: &Loads) -> ClusterView {
    let (me, status) = (raft.node_id(), raft.status());
    let mut told = loads.reachability_reports();
    // For this node, use the current reachability data, which is newer than its last load report.
    let unreached = Arc::new(raft.peers().reachability().unreached());
    told.insert(me, ReachabilityReport { unreached, ..ReachabilityReport::default() });
    let mut view = ClusterView {
        me,
        catalog: raft.catalog(),
        settings: raft.settings(),
        quorum: status.leader.is_some(),
        leader: status.leader,
        voters: status.voters,
        voter_sets: status.voter_sets,
        loads: loads.reports(),
        reachability: told,
    };
    raft.peers().own_entry().with_value(|own| moved::use_present_addresses(&mut view, &own.public.ips));
    view
}

/// Whether `view` matches the Raft status. Most status fields change with every entry and are not part of a view.
fn is_current(view: &ClusterView, status: &RaftStatus) -> bool {
    view.leader == status.leader && view.voter_sets == status.voter_sets
}

/// Publishes a new view after every significant change, until `stop`.
pub fn publish_views(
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
            let published = Arc::new(build_view(&raft, &loads));
            sender.send_replace(published.clone());
            tokio::select! {
                () = stop.cancelled() => return,
                () = aligned::sleep(REFRESH_INTERVAL_MAX) => continue,
                Ok(()) = catalog.changed() => {}
                Ok(_) = status.until(|status| !is_current(&published, status)) => {}
                Ok(()) = reports.changed() => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(REFRESH_INTERVAL_MIN)).await.is_none() {
                return;
            }
        }
    })
}
