//! The parts of a node, started in order. They meet in the [`Context`] only.

use std::sync::Arc;

use autoradio_air::{Fabric, handover::Saved};
use autoradio_cluster::server::FabricService;
use autoradio_etcd::backup;
use autoradio_policy::Load;
use tokio::net::TcpListener;

use super::StartError;
use crate::{context::Context, status};

/// Starts all parts, the front on these; each stops with `context.stop`.
pub(super) async fn start(context: &Context, front: Vec<TcpListener>, saved: Saved) -> Result<(), StartError> {
    let failed = |part, error: &dyn std::error::Error| StartError::Part { part, reason: error.to_string() };
    let (config, air) = (&context.config, &context.air);
    if let Some(path) = &config.reporting.access_log {
        air.reporter.log_to(path).map_err(|error| failed("the access log", &error))?;
    }
    status::statsd::start(context);
    let dns = autoradio_dns::Context {
        view: context.view.watch(),
        listen: config.dns_listen.clone(),
        connections: config.places.dns,
        rate_limit_per_s: config.dns_rate_limit_per_s,
        metrics: context.metrics.dns.clone(),
    };
    autoradio_https::start(&context.https, &context.lasting);
    autoradio_dns::start(dns, &context.lasting);
    context.lasting.finish("the keeper of each night's snapshot", context.etcd.clone(), |etcd, _| {
        backup::keep_nightly(etcd.clone())
    });
    autoradio_air::start(
        air,
        front,
        status::router(context.clone()).merge(crate::admin::panels(context.clone())),
        saved,
    )
    .map_err(|error| failed("Icecast", &error))?;
    Ok(())
}

/// What this node says of itself now.
pub(super) fn load(context: &Context) -> Load {
    status::load::gather(context, context.air.on_air.loads())
}

/// Who answers other nodes' calls about mount logs.
pub(super) fn fabric_service(context: &Context) -> Arc<dyn FabricService> {
    Arc::new(Fabric::new(context.air.clone()))
}
