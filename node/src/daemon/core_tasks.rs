//! The node's core tasks. The other parts depend on them, so they stop last.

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

/// Spawns the core tasks.
pub(super) struct CoreTasks<'a> {
    pub(super) context: &'a Context,
    pub(super) loads: &'a Loads,
    pub(super) process: &'a Process,
    /// Supervises the core tasks.
    pub(super) lasting: Lasting,
}

impl CoreTasks<'_> {
    pub(super) fn serve(&self, listeners: Vec<TcpListener>) {
        let fabric = startup::fabric_service(self.context);
        let door = ConnectionLimits::new(self.context.config.places.peers);
        for listener in listeners {
            let (context, loads) = (Arc::new(self.context.clone()), self.loads.clone());
            let own = (Arc::new(listener), context, loads, fabric.clone(), door.clone());
            self.lasting.keep("peer server", own, |(listener, context, loads, fabric, door), stop| {
                Box::pin(async move {
                    let (listener, raft, door) = (listener.clone(), context.raft.clone(), door.clone());
                    let served =
                        server::serve(listener, raft, loads.clone(), fabric.clone(), context.clone(), door, stop);
                    if let Err(error) = served.await {
                        tracing::error!(%error, "the peer server failed on one of its addresses");
                    }
                })
            });
        }
    }

    pub(super) fn consensus_tasks(&self) {
        let (raft, keeping) = (|| self.context.raft.clone(), &self.context.config.keeping);
        self.lasting.keep("lease expiry", raft(), |raft, stop| raft::keep_leases(raft.clone(), stop));
        let tokens = (raft(), self.context.config.auth_token_ttl);
        self.lasting.keep("token expiry", tokens, |(raft, ttl), stop| raft::keep_tokens(raft.clone(), *ttl, stop));
        let reconciling = (raft(), self.loads.clone());
        self.lasting.keep("membership reconciler", reconciling, |(raft, loads), stop| {
            membership::reconcile_membership(raft.clone(), loads.clone(), stop)
        });
        self.lasting.keep("settings reconciler", raft(), |raft, stop| raft::keep_settings(raft.clone(), stop));
        self.lasting.finish("compactor", (raft(), keeping.retention), |(raft, retention), stop| {
            raft::compact_by_itself(raft.clone(), *retention, stop)
        });
        let time = (self.context.peers.clone(), self.context.view.clone());
        self.lasting.keep("cluster clock", time, |(peers, view), stop| {
            membership::keep_clock(peers.clone(), view.clone(), stop)
        });
        self.lasting.keep("certificate renewal", raft(), |raft, stop| membership::keep_trust(raft.clone(), stop));
        let own = (raft(), self.context.config.entry());
        self.lasting.keep("member entry publisher", own, |(raft, entry), stop| {
            membership::publish_self(raft.clone(), entry.clone(), stop)
        });
        // Stops before the core: origins are attached to this lease, and revoking it needs Raft.
        self.context.lasting.keep("node lease", raft(), |raft, stop| raft::hold_node_lease(raft.clone(), stop));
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
        self.lasting.keep("load sampler", gathering, |(context, loads, own), stop| {
            let context: &Context = context;
            let (raft, leaving, gather) = (context.raft.clone(), context.stop.clone(), move || startup::load(context));
            Box::pin(membership::refresh_own_load(gather, raft, loads.clone(), own.clone(), leaving, stop))
        });
        self.lasting.keep("load reporter", reporting, |(peers, raft, loads, own, process, lasting), stop| {
            let (peers, raft, loads, own) = (peers.clone(), raft.clone(), loads.clone(), own.clone());
            membership::report_to_all(peers, raft, loads, own, process.clone(), lasting.clone(), stop)
        });
        self.lasting.keep("claim reports", (raft(), self.loads.clone()), |(raft, loads), stop| {
            raft::follow_claim_reports(raft.clone(), loads.clone(), stop)
        });
        self.lasting.keep("cluster view", (raft(), self.loads.clone(), pictures), |(raft, loads, pictures), stop| {
            view::keep_view(raft.clone(), loads.clone(), pictures.clone(), stop)
        });
        // Stops before the core, so that a stopping node does not log its peers as unreachable.
        let telling = (context.view.clone(), raft(), Chronicle::default());
        context.lasting.keep("cluster change logger", telling, |(view, raft, chronicle), stop| {
            view::tell(view.clone(), raft.clone(), chronicle, stop)
        });
    }

    /// Publishes the reason to `fatal` when the node cannot continue.
    pub(super) fn watch_fatal(&self, fatal: watch::Sender<Option<String>>) {
        let own = (fatal, self.context.clone(), self.process.clone());
        self.lasting.finish("fatal error monitor", own, |(fatal, context, process), stop| {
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

/// Why Raft stopped. A closed status channel is also fatal.
fn why(over: Result<RaftStatus, RecvError>) -> String {
    let reason = over.ok().and_then(|status| status.fatal);
    reason.unwrap_or_else(|| "the Raft status channel closed".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise the node would keep running and believe that it is the leader.
    #[tokio::test]
    async fn a_status_that_closes_without_a_word_is_a_reason_to_end() {
        let (sender, mut status) = watch::channel(RaftStatus::default());
        drop(sender);
        assert!(why(status.until(|status| status.fatal.is_some()).await).contains("channel closed"));
        let status = RaftStatus { fatal: Some("the disk".into()), ..RaftStatus::default() };
        assert_eq!(why(Ok(status)), "the disk");
    }
}

//~ lasting>supervisor fabric>replication door>limiter tell_and_show>reporting_tasks pictures>views telling>logging why>fatal_reason a_status_that_closes_without_a_word_is_a_reason_to_end>closed_status_channel_is_fatal
