//! Follows a change of the machine's address while the node runs.

use std::{
    net::{IpAddr, UdpSocket},
    time::Duration,
};

use autoradio_runtime::{aligned, watched::WatchExt};
use tokio::task::spawn_blocking;

use crate::{config, daemon::Daemon};

/// Resolvers cache the old address for twice as long.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

fn is_local(ip: &IpAddr) -> bool {
    UdpSocket::bind((*ip, 0)).is_ok()
}

/// Detects the node's addresses again once the machine has lost one of them, and publishes the new ones.
pub(super) async fn follow(daemon: &Daemon) {
    let at_start = daemon.config().detected.local_ips;
    let mut watched = at_start.clone();
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let Ok(context) = daemon.watch_context().value() else { continue };
        // A lost IPv4 or IPv6 address may return, or be replaced, at any time.
        let lacks_family = at_start.iter().any(|old| watched.iter().all(|ip| ip.is_ipv4() != old.is_ipv4()));
        if !lacks_family && watched.iter().all(is_local) {
            continue;
        }
        // A machine without any address keeps the old ones, which may come back.
        let Ok(Ok(now)) = spawn_blocking(config::reload).await else { continue };
        if now.detected.local_ips.is_empty() || now.detected.local_ips == watched {
            continue;
        }
        let present = now.entry();
        watched = now.detected.local_ips;
        tracing::warn!(addresses = ?present.public.ips, "the machine's address has changed");
        context.dns_listen.send_replace(now.dns_listen);
        context.peers.own_entry().send_modify(|own| {
            own.peer_urls = present.peer_urls;
            own.client_urls = present.client_urls;
            own.public.ips = present.public.ips;
        });
    }
}
