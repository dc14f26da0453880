//! Opens the HTTPS ports once there is a certificate.

use std::{net::SocketAddr, time::Duration};

use autoradio_cluster::server;
use autoradio_runtime::{backoff::Backoff, connection_limits::ConnectionLimits, inherited, port_owner};
use tokio::{net::TcpListener, time::sleep};

use super::{accept::accept, state::Front};
use crate::context::Context;

/// The first and the longest delay before retrying a port that is in use.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// Serves HTTPS until the node stops. A node without a certificate leaves the port free, for example for a reverse
/// proxy.
pub(crate) fn start(front: &Front, door: &ConnectionLimits) {
    let ctx = front.context();
    let config = ctx.certificate.server_config();
    for &address in &ctx.config.https_listen {
        let given = inherited::tcp_listener(address);
        let given = given.inspect_err(|error| tracing::warn!(%address, %error, "an inherited socket cannot be used"));
        let own = (front.clone(), door.clone(), config.clone(), address, given.ok().flatten());
        ctx.lasting.keep("HTTPS server", own, |(front, door, config, address, listener), stop| {
            Box::pin(async move {
                if listener.is_none() {
                    *listener = stop.run_until_cancelled(bind(front.context(), *address)).await;
                }
                let Some(listener) = listener else { return };
                let port = listener.local_addr().unwrap_or(*address).port();
                front.context().https_ports.set(*address, Ok(port));
                accept(front.clone(), door.clone(), listener, Some(config.clone())).await;
            })
        });
    }
}

async fn bind(ctx: &Context, address: SocketAddr) -> std::net::TcpListener {
    ctx.certificate.is_there().await;
    let mut backoff = Backoff::new(RETRY.0, RETRY.1);
    loop {
        let reason = match server::bind(address).and_then(TcpListener::into_std) {
            Ok(listener) => return listener,
            Err(error) => port_owner::explain(address, error).await,
        };
        let problem =
            format!("cannot listen for HTTPS on {address}: {reason}; free it, or choose another with --https-listen");
        if ctx.https_ports.set(address, Err(problem.clone())) {
            tracing::warn!("{problem}");
        }
        sleep(backoff.step()).await;
    }
}

//~ door>limiter given>inherited_socket front>state
