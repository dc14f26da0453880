//! The authoritative DNS server for the cluster's domain, over UDP and TCP.
//!
//! Read [`start`] and [`Context`] first. hickory-server's request and zone handlers produce every response, from a
//! pure function of the cluster view. UDP has a rate limit and a cache of encoded responses in front of the handlers.
//! [`lookup`] is the DNS client of `radioctl doctor`.

mod answer_cache;
mod context;
mod datagram;
mod exchange;
mod handler;
pub mod lookup;
mod metrics;
mod query;
mod rate_limit;
mod responder;
pub mod rules;
mod server;
mod shared;
mod sockets;
mod state;
mod tcp;
mod tcp_admission;
mod udp;
mod zone;

#[cfg(test)]
mod cache_tests;
#[cfg(test)]
mod test_zone;
#[cfg(test)]
mod tests;

pub use context::Context;
pub use metrics::Metrics;
pub use rate_limit::DEFAULT_RATE_PER_S;
pub use state::DnsState;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_placement::{
    ClusterView,
    status::health::{DNS_IDLE, DNS_OFF, DNS_SERVING},
};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{backoff::Backoff, port_owner, supervisor::Supervisor};
use tokio::time::timeout;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::shared::Shared;

/// Initial and maximum delay before a failed bind is retried.
const BIND_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// A failure to listen on an address.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for DNS on {address}: {reason}; free the port, or choose another address with --dns-listen")]
struct DnsError {
    address: SocketAddr,
    /// Names the program that holds the port, if this process is allowed to find out.
    reason: String,
}

impl DnsError {
    async fn of(address: SocketAddr, error: io::Error) -> Self {
        Self { address, reason: port_owner::explain(address, error).await }
    }
}

/// How long to wait for the socket loops to stop. They normally stop at once.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves DNS on all of `ctx.listen` whenever the cluster has a domain, until the node stops. A failed bind is retried,
/// and reported in `ctx.metrics.state`.
pub fn start(ctx: Context, supervisor: &Supervisor) {
    supervisor.supervise("DNS server", ctx, |ctx, stop| Box::pin(run(ctx, stop)));
}

async fn run(ctx: &Context, stop: CancellationToken) {
    let mut addresses = ctx.listen.clone();
    if addresses.latest().is_empty() {
        ctx.metrics.state.set(DNS_OFF.into());
        return stop.cancelled().await;
    }
    let mut views = ctx.view.clone();
    loop {
        ctx.metrics.state.set(DNS_IDLE.into());
        tokio::select! {
            () = stop.cancelled() => return,
            found = views.until(has_domain) => if found.is_err() { return },
        }
        let (own_stop, tasks) = (stop.child_token(), TaskTracker::new());
        // The guard also stops the loops if this task aborts, because its replacement needs the ports.
        let ended = own_stop.clone().drop_guard();
        tokio::select! {
            () = stop.cancelled() => {}
            _gone = views.until(|view| !has_domain(view)) => {}
            () = serve(ctx, addresses.latest(), &own_stop, &tasks) => {}
            Ok(()) = addresses.changed() => {}
        }
        drop(ended);
        tasks.close();
        if timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await.is_err() {
            tracing::warn!("some DNS sockets did not close within {SHUTDOWN_TIMEOUT:?}");
        }
        if stop.is_cancelled() {
            return;
        }
        tracing::info!("the cluster's domain was unset or the address has changed; closed the DNS sockets");
    }
}

fn has_domain(view: &Arc<ClusterView>) -> bool {
    view.settings.domain().is_some()
}

/// Serves each address as soon as it can be bound. Runs until the future is dropped.
async fn serve(ctx: &Context, mut unbound: Vec<SocketAddr>, stop: &CancellationToken, tasks: &TaskTracker) {
    let shared = Shared::new(ctx, stop.clone());
    let mut backoff = Backoff::new(BIND_BACKOFF.0, BIND_BACKOFF.1);
    loop {
        let mut failed = None;
        unbound.retain(|&address| match sockets::bind(address) {
            Ok(sockets) => {
                tracing::info!(address = %sockets.address, "answering DNS queries");
                server::serve(&shared, sockets, tasks);
                false
            }
            Err(error) => {
                failed.get_or_insert((address, error));
                true
            }
        });
        let Some((address, error)) = failed else {
            ctx.metrics.state.set(DNS_SERVING.into());
            return std::future::pending().await;
        };
        let error = DnsError::of(address, error).await;
        if ctx.metrics.state.set(error.to_string().into()) {
            tracing::warn!("DNS is unavailable: {error}; retrying");
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}
