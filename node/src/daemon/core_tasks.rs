//! The node's core tasks. The other parts depend on them, so they stop last.

use std::sync::Arc;

use autoradio_cluster::{
    membership::{self, ProcessInstance},
    peer::{Loads, OwnLoad},
    raft, server, view,
};
use autoradio_placement::{ClusterView, status::cluster_log::ClusterLog};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{connection_limits::ConnectionLimiter, supervisor::Supervisor};
use autoradio_store::RaftStatus;
use tokio::{
    net::TcpListener,
    sync::watch::{self, error::RecvError},
};

use super::{copied_folder_mark, old_peers, startup};
use crate::{allocator, context::Context};

/// Spawns the core tasks.
pub(super) struct CoreTasks<'a> {
    pub(super) context: &'a Context,
    pub(super) loads: &'a Loads,
    pub(super) process: &'a ProcessInstance,
    /// Supervises the core tasks.
    pub(super) supervisor: Supervisor,
}

impl CoreTasks<'_> {
    pub(super) fn serve(&self, listeners: Vec<TcpListener>) {
        let replication = startup::replication_service(self.context);
        let limiter = ConnectionLimiter::new(self.context.config.places.peers);
        for listener in listeners {
            let (context, loads) = (Arc::new(self.context.clone()), self.loads.clone());
            let own = (Arc::new(listener), context, loads, replication.clone(), limiter.clone());
            self.supervisor.supervise("peer server", own, |(listener, context, loads, replication, limiter), stop| {
                Box::pin(async move {
                    let (listener, raft, limiter) = (listener.clone(), context.raft.clone(), limiter.clone());
                    let served = server::serve(
                        listener,
                        raft,
                        loads.clone(),
                        replication.clone(),
                        context.clone(),
                        limiter,
                        stop,
                    );
                    if let Err(error) = served.await {
                        tracing::error!(%error, "the peer server failed on one of its addresses");
                    }
                })
            });
        }
    }

    pub(super) fn consensus_tasks(&self) {
        let (raft, keeping) = (|| self.context.raft.clone(), &self.context.config.keeping);
        self.supervisor.supervise("lease expiry", raft(), |raft, stop| raft::expire_leases(raft.clone(), stop));
        let tokens = (raft(), self.context.config.auth_token_ttl);
        self.supervisor
            .supervise("token expiry", tokens, |(raft, ttl), stop| raft::expire_tokens(raft.clone(), *ttl, stop));
        let reconciling = (raft(), self.loads.clone());
        self.supervisor.supervise("membership reconciler", reconciling, |(raft, loads), stop| {
            membership::reconcile_membership(raft.clone(), loads.clone(), stop)
        });
        self.supervisor.supervise_to_completion("minimum feature level", self.context.clone(), |context, stop| {
            Box::pin(async move {
                if stop.run_until_cancelled(membership::reach_minimum_level(&context.raft)).await.is_some() {
                    old_peers::record(&context.config).await;
                }
            })
        });
        self.supervisor
            .supervise("settings reconciler", raft(), |raft, stop| raft::reconcile_settings(raft.clone(), stop));
        self.supervisor.supervise_to_completion("compactor", (raft(), keeping.retention), |(raft, retention), stop| {
            raft::auto_compact(raft.clone(), *retention, stop)
        });
        let time = (self.context.peers.clone(), self.context.view.clone());
        self.supervisor.supervise("cluster clock", time, |(peers, view), stop| {
            membership::track_cluster_time(peers.clone(), view.clone(), stop)
        });
        self.supervisor
            .supervise("certificate renewal", raft(), |raft, stop| membership::maintain_trust(raft.clone(), stop));
        self.supervisor
            .supervise("member entry publisher", raft(), |raft, stop| membership::publish_self(raft.clone(), stop));
        self.supervisor.supervise("moved peer search", (raft(), self.context.view.clone()), |(raft, view), stop| {
            membership::follow_moved_peers(raft.clone(), view.clone(), stop)
        });
        // This task stops before the core tasks, because it needs Raft to revoke the lease that holds the node's
        // claims.
        self.context.supervisor.supervise("node lease", raft(), |raft, stop| raft::hold_node_lease(raft.clone(), stop));
    }

    pub(super) fn reporting_tasks(&self, views: watch::Sender<Arc<ClusterView>>) {
        let (context, raft) = (self.context, || self.context.raft.clone());
        let own = watch::Sender::new(Arc::new(OwnLoad::default()));
        let reporting = (
            context.peers.clone(),
            raft(),
            self.loads.clone(),
            own.subscribe(),
            self.process.clone(),
            self.supervisor.clone(),
        );
        let gathering = (context.clone(), self.loads.clone(), own);
        self.supervisor.supervise("load sampler", gathering, |(context, loads, own), stop| {
            let context: &Context = context;
            let (raft, leaving, gather) = (context.raft.clone(), context.stop.clone(), move || startup::load(context));
            let news = context.http.reporter.ledger.watch_news();
            Box::pin(membership::refresh_own_load(gather, raft, loads.clone(), own.clone(), news, leaving, stop))
        });
        self.supervisor.supervise(
            "load reporter",
            reporting,
            |(peers, raft, loads, own, process, supervisor), stop| {
                let (peers, raft, loads, own) = (peers.clone(), raft.clone(), loads.clone(), own.clone());
                membership::report_to_all(peers, raft, loads, own, process.clone(), supervisor.clone(), stop)
            },
        );
        self.supervisor.supervise("claim reports", (raft(), self.loads.clone()), |(raft, loads), stop| {
            raft::follow_claim_reports(raft.clone(), loads.clone(), stop)
        });
        self.supervisor.supervise("cluster view", (raft(), self.loads.clone(), views), |(raft, loads, views), stop| {
            view::publish_views(raft.clone(), loads.clone(), views.clone(), stop)
        });
        // This task stops before the core tasks, so that a stopping node does not log its peers as unreachable.
        let logging = (context.view.clone(), raft(), ClusterLog::default());
        context.supervisor.supervise("cluster change logger", logging, |(view, raft, chronicle), stop| {
            view::log_cluster_changes(view.clone(), raft.clone(), chronicle, stop)
        });
    }

    pub(super) fn trim_memory(&self) {
        self.supervisor.supervise("memory trimmer", (), |(), stop| Box::pin(allocator::trim_regularly(stop)));
    }

    /// Publishes the reason to `fatal` when the node cannot continue.
    pub(super) fn watch_fatal(&self, fatal: watch::Sender<Option<String>>) {
        let own = (fatal, self.context.clone(), self.process.clone());
        self.supervisor.supervise_to_completion("fatal error monitor", own, |(fatal, context, process), stop| {
            Box::pin(async move {
                let mut status = context.raft.watch_status();
                let reason = tokio::select! {
                    () = stop.cancelled() => return,
                    () = process.wait_for_duplicate() => copied_folder_mark::write_marker(context.config.data_dir.clone()).await,
                    over = status.until(|status| status.fatal.is_some()) => Some(fatal_reason(over)),
                };
                fatal.send_replace(reason);
            })
        });
    }
}

/// Why Raft stopped. A closed status channel is also fatal.
fn fatal_reason(over: Result<RaftStatus, RecvError>) -> String {
    let reason = over.ok().and_then(|status| status.fatal);
    reason.unwrap_or_else(|| "the Raft status channel closed".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If a closed channel were ignored, the node would keep running and believe that it is the leader.
    #[tokio::test]
    async fn closed_status_channel_is_fatal() {
        let (sender, mut status) = watch::channel(RaftStatus::default());
        drop(sender);
        assert!(fatal_reason(status.until(|status| status.fatal.is_some()).await).contains("channel closed"));
        let status = RaftStatus { fatal: Some("the disk".into()), ..RaftStatus::default() };
        assert_eq!(fatal_reason(Ok(status)), "the disk");
    }
}
