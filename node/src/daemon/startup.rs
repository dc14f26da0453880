//! Starts the node's subsystems in order. They share state only through the [`Context`].

use std::sync::Arc;

use autoradio_cluster::server::ReplicationService;
use autoradio_etcd::backup;
use autoradio_http::handover::HandoverState;
use autoradio_icecast::Inlets;
use autoradio_placement::Load;

use super::StartError;
use crate::{context::Context, status};

/// Starts all subsystems, with the HTTP server on the given listeners. Each stops with `context.stop`.
pub(super) async fn start(
    context: &Context,
    listeners: autoradio_http::Listeners,
    saved: HandoverState,
) -> Result<(), StartError> {
    let failed = |part, error: &dyn std::error::Error| StartError::Part { part, reason: error.to_string() };
    let (config, http) = (&context.config, &context.http);
    if let Some(path) = &config.reporting.access_log {
        http.reporter.log_to(path).map_err(|error| failed("the access log", &error))?;
    }
    status::statsd::start(context);
    let dns = autoradio_dns::Context {
        view: context.view.watch(),
        listen: context.dns_listen.subscribe(),
        connections: config.places.dns,
        rate_limit_per_s: config.dns_rate_limit_per_s,
        metrics: context.metrics.dns.clone(),
    };
    autoradio_https::start(&context.https, &context.supervisor);
    autoradio_dns::start(dns, &context.supervisor);
    context.supervisor.supervise_to_completion("nightly snapshots", context.etcd.clone(), |etcd, _| {
        backup::run_nightly_backups(etcd.clone())
    });
    start_upkeep(context);
    let icecast = autoradio_icecast::start(&icecast_context(context)).map_err(|error| failed("Icecast", &error))?;
    let pages = status::router(context.clone());
    Box::pin(http.access.start()).await;
    let addresses = autoradio_http::start(http, listeners, pages, saved, icecast.map(Inlets::new));
    tracing::info!(?addresses, "accepting sources and listeners");
    autoradio_as_run::start(http.claims.context(), &http.reporter.history);
    autoradio_events::start(&autoradio_events::Context {
        raft: context.raft.clone(),
        view: context.view.clone(),
        reporter: http.reporter.clone(),
        metrics: context.metrics.events.clone(),
        tasks: context.tasks.clone(),
        supervisor: context.supervisor.clone(),
    });
    let (raft, view, problems) = (context.raft.clone(), context.view.clone(), context.problems.clone());
    autoradio_directory::start(autoradio_directory::Context { raft, view, problems }, &context.supervisor);
    let alerts = autoradio_alerts::Context {
        data_dir: config.data_dir.clone(),
        raft: context.raft.clone(),
        view: context.view.clone(),
        reporter: http.reporter.clone(),
    };
    autoradio_alerts::start(alerts, &context.supervisor);
    autoradio_stream::start(http.claims.context());
    autoradio_sources::start(&context.sources, &http.ingest);
    context.data.start();
    start_admin_jobs(context);
    context.history.start();
    context.recordings.start();
    context.sources.playout.library().start();
    autoradio_episodes::start(&autoradio_episodes::Context {
        library: context.sources.playout.library().clone(),
        recordings: context.recordings.clone(),
        history: context.history.clone(),
    });
    context.downloads.start();
    context.sources.playout.start();
    context.public.start();
    Ok(())
}

/// Starts the jobs that keep the replicated state up to date.
fn start_upkeep(context: &Context) {
    context.supervisor.supervise("login upkeep", context.raft.clone(), |raft, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(autoradio_admin::logins::remove_expired_logins(raft.clone())).await;
        })
    });
    context.supervisor.supervise("listener access upkeep", context.raft.clone(), |raft, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(autoradio_admin::maintain_listener_access(raft.clone())).await;
        })
    });
    context.supervisor.supervise("time zone upkeep", context.raft.clone(), |raft, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(autoradio_admin::share_zone_rules(raft.clone())).await;
        })
    });
}

fn start_admin_jobs(context: &Context) {
    context.supervisor.supervise("nightly backup", context.clone(), |context, stop| {
        let backups = autoradio_backup::run_nightly_backups(context.backup());
        Box::pin(async move {
            stop.run_until_cancelled(backups).await;
        })
    });
    context.supervisor.supervise("requested removals", context.clone(), |context, stop| {
        let removals = autoradio_admin::run_removals(context.admin());
        Box::pin(async move {
            stop.run_until_cancelled(removals).await;
        })
    });
}

fn icecast_context(context: &Context) -> autoradio_icecast::Context {
    autoradio_icecast::Context {
        config: Arc::new(context.config.icecast()),
        view: context.view.clone(),
        logs: context.http.logs.clone(),
        problems: context.problems.clone(),
        metrics: context.metrics.icecast.clone(),
        stop: context.stop.clone(),
        handover: context.http.handover.frozen.clone(),
        supervisor: context.supervisor.clone(),
    }
}

/// This node's current load report.
pub(super) fn load(context: &Context) -> Load {
    status::load::gather(context, context.http.logs.loads())
}

/// The service that handles other nodes' replication calls.
pub(super) fn replication_service(context: &Context) -> Arc<dyn ReplicationService> {
    Arc::new(autoradio_http::PeerService::new(context.http.clone()))
}
