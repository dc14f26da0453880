//! What the core of a node runs: the tasks that its parts stand on, and that end after them.

use std::sync::Arc;

use autoradio_cluster::{
    membership::{self, Process},
    peer::{Loads, OwnLoad},
    raft, server, view,
};
use autoradio_placement::{ClusterView, cluster_log::Chronicle};
use autoradio_runtime::{connection_limits::ConnectionLimits, supervisor::Lasting};
use autoradio_store::RaftStatus;
use autoradio_watched::News;
use tokio::{
    net::TcpListener,
    sync::watch::{self, error::RecvError},
};

use super::{copied_folder_mark, startup};
use crate::context::Context;

/// Spawns what the core runs.
pub(super) struct CoreTasks<'a> {
    pub(super) context: &'a Context,
    pub(super) loads: &'a Loads,
    pub(super) process: &'a Process,
    /// Their owner.
    pub(super) lasting: Lasting,
}

impl CoreTasks<'_> {
    pub(super) fn serve(&self, listeners: Vec<TcpListener>) {
        let fabric = startup::fabric_service(self.context);
        let door = ConnectionLimits::new(self.context.config.places.peers);
        for listener in listeners {
            let (context, loads) = (Arc::new(self.context.clone()), self.loads.clone());
            let own = (Arc::new(listener), context, loads, fabric.clone(), door.clone());
            self.lasting.keep("the server of other nodes", own, |(listener, context, loads, fabric, door), stop| {
                Box::pin(async move {
                    let (listener, raft, door) = (listener.clone(), context.raft.clone(), door.clone());
                    let served =
                        server::serve(listener, raft, loads.clone(), fabric.clone(), context.clone(), door, stop);
                    if let Err(error) = served.await {
                        tracing::error!(%error, "peers could not be served on one of the addresses");
                    }
                })
            });
        }
    }

    pub(super) fn consensus_tasks(&self) {
        let (raft, keeping) = (|| self.context.raft.clone(), &self.context.config.keeping);
        self.lasting.keep("the keeper of leases", raft(), |raft, stop| raft::keep_leases(raft.clone(), stop));
        let tokens = (raft(), self.context.config.auth_token_ttl);
        self.lasting
            .keep("the keeper of tokens", tokens, |(raft, ttl), stop| raft::keep_tokens(raft.clone(), *ttl, stop));
        let reconciling = (raft(), self.loads.clone());
        self.lasting.keep("the reconciler of the membership", reconciling, |(raft, loads), stop| {
            membership::reconcile_membership(raft.clone(), loads.clone(), stop)
        });
        self.lasting
            .keep("the keeper of the cluster's settings", raft(), |raft, stop| raft::keep_settings(raft.clone(), stop));
        self.lasting.finish("the compactor", (raft(), keeping.retention), |(raft, retention), stop| {
            raft::compact_by_itself(raft.clone(), *retention, stop)
        });
        let time = (self.context.peers.clone(), self.context.view.clone());
        self.lasting.keep("the keeper of the time", time, |(peers, view), stop| {
            membership::keep_clock(peers.clone(), view.clone(), stop)
        });
        self.lasting
            .keep("the keeper of certificates", raft(), |raft, stop| membership::keep_trust(raft.clone(), stop));
        let own = (raft(), self.context.config.entry());
        self.lasting.keep("what this node says of itself", own, |(raft, entry), stop| {
            membership::publish_self(raft.clone(), entry.clone(), stop)
        });
        // Ends with the parts: origins hang on it, and it says good-bye through the consensus.
        self.context.lasting.keep("this node's lease", raft(), |raft, stop| raft::hold_node_lease(raft.clone(), stop));
    }

    pub(super) fn tell_and_show(&self, pictures: watch::Sender<Arc<ClusterView>>) {
        let (context, raft) = (self.context, || self.context.raft.clone());
        let own = watch::Sender::new(Arc::new(OwnLoad::default()));
        let reporting = (
            context.peers.clone(),
            raft(),
            self.loads.clone(),
            own.subscribe(),
            self.process.clone(),
            self.lasting.clone(),
        );
        let gathering = (context.clone(), self.loads.clone(), own);
        self.lasting.keep("this node's load", gathering, |(context, loads, own), stop| {
            let context: &Context = context;
            let (raft, leaving, gather) = (context.raft.clone(), context.stop.clone(), move || startup::load(context));
            Box::pin(membership::refresh_own_load(gather, raft, loads.clone(), own.clone(), leaving, stop))
        });
        self.lasting.keep("reports to the others", reporting, |(peers, raft, loads, own, process, lasting), stop| {
            let (peers, raft, loads, own) = (peers.clone(), raft.clone(), loads.clone(), own.clone());
            membership::report_to_all(peers, raft, loads, own, process.clone(), lasting.clone(), stop)
        });
        self.lasting.keep("claim reports", (raft(), self.loads.clone()), |(raft, loads), stop| {
            raft::follow_claim_reports(raft.clone(), loads.clone(), stop)
        });
        self.lasting.keep("the view", (raft(), self.loads.clone(), pictures), |(raft, loads, pictures), stop| {
            view::keep_view(raft.clone(), loads.clone(), pictures.clone(), stop)
        });
        // Ends with the parts: what a node misses that stops is no news.
        let telling = (context.view.clone(), raft(), Chronicle::default());
        context.lasting.keep("what the log says of the cluster", telling, |(view, raft, chronicle), stop| {
            view::tell(view.clone(), raft.clone(), chronicle, stop)
        });
    }

    /// Tells why this node cannot go on, when that is so.
    pub(super) fn watch_fatal(&self, fatal: watch::Sender<Option<String>>) {
        let own = (fatal, self.context.clone(), self.process.clone());
        self.lasting.finish("the watch over the consensus", own, |(fatal, context, process), stop| {
            Box::pin(async move {
                let mut status = context.raft.watch_status();
                let reason = tokio::select! {
                    () = stop.cancelled() => return,
                    () = process.has_twin() => copied_folder_mark::condemn(context.config.data_dir.clone()).await,
                    over = status.until(|status| status.fatal.is_some()) => Some(why(over)),
                };
                fatal.send_replace(reason);
            })
        });
    }
}

/// Why the consensus is over. That nothing is heard of it any more is a reason, too.
fn why(over: Result<RaftStatus, RecvError>) -> String {
    let reason = over.ok().and_then(|status| status.fatal);
    reason.unwrap_or_else(|| "nothing is heard of the consensus any more".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node went on as one that believed it led.
    #[tokio::test]
    async fn a_status_that_closes_without_a_word_is_a_reason_to_end() {
        let (sender, mut status) = watch::channel(RaftStatus::default());
        drop(sender);
        assert!(why(status.until(|status| status.fatal.is_some()).await).contains("nothing is heard"));
        let status = RaftStatus { fatal: Some("the disk".into()), ..RaftStatus::default() };
        assert_eq!(why(Ok(status)), "the disk");
    }
}
