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
    let mut watched = daemon.config().detected.local_ips;
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let Ok(context) = daemon.watch_context().value() else { continue };
        if watched.iter().all(is_local) {
            continue;
        }
        // A machine without any address keeps the old ones, which may come back.
        let Ok(Ok(now)) = spawn_blocking(config::reload).await else { continue };
        if now.detected.local_ips.is_empty() {
            continue;
        }
        let present = now.entry();
        watched = now.detected.local_ips;
        tracing::warn!(addresses = ?present.public.ips, "the machine's address has changed");
        context.peers.own_entry().send_modify(|own| {
            own.peer_urls = present.peer_urls;
            own.client_urls = present.client_urls;
            own.public.ips = present.public.ips;
        });
    }
}
