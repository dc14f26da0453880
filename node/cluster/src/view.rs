//! The cluster as this node sees it: one immutable picture, replaced whole.

use std::{sync::Arc, time::Duration};

use autoradio_policy::{
    ClusterView,
    cluster_log::{Chronicle, Line},
    reach::Told,
};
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
    /// A handle, and the sender that feeds it (one task owns it).
    #[must_use]
    pub fn channel(first: ClusterView) -> (watch::Sender<Arc<ClusterView>>, Self) {
        let (sender, receiver) = watch::channel(Arc::new(first));
        (sender, Self { receiver })
    }

    /// The picture now.
    #[must_use]
    pub fn now(&self) -> Arc<ClusterView> {
        self.receiver.value()
    }

    /// The newest picture, with Raft's current voters and leader. Pictures lag Raft by some milliseconds, and a member's removal
    /// must not be judged by the membership before the last change.
    #[must_use]
    pub fn with_current_voters(&self, raft: &RaftHandle) -> ClusterView {
        let RaftStatus { leader, voters, voter_sets, .. } = raft.status();
        ClusterView { quorum: leader.is_some(), leader, voters, voter_sets, ..ClusterView::clone(&self.now()) }
    }

    /// A receiver that sees every later picture (it may skip some, never the newest).
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterView>> {
        self.receiver.clone()
    }
}

/// A picture is made anew at least so often: loads age while nothing happens, and the counts in them are no news.
const REFRESH: Duration = Duration::from_millis(500);

/// And at most so often, however fast news come: a thousand mounts make a picture expensive.
const SETTLE: Duration = Duration::from_millis(20);

/// Writes into the log what befalls the cluster, until `stop`: each thing once.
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

/// The picture of this moment.
#[must_use]
pub fn picture(raft: &RaftHandle, loads: &Loads) -> ClusterView {
    let (me, status) = (raft.node_id(), raft.status());
    let mut told = loads.told();
    // What it knows itself is newer than what it reported.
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

/// Whether a picture shows the consensus as it is. Most of its status changes with each entry, and is in no picture.
fn shows(view: &ClusterView, status: &RaftStatus) -> bool {
    view.leader == status.leader && view.voter_sets == status.voter_sets
}

/// Makes pictures whenever something in them changes that others act on, until `stop`.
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
                () = tokio::time::sleep(REFRESH) => {}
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
