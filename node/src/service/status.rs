//! Updates the status line of `systemctl status`, and warns when listeners are rejected because of a limit.

use std::time::{Duration, Instant};

use autoradio_placement::{
    nodes::eligibility::{IneligibleReason, eligibility},
    status::status_line::status_line,
};
use autoradio_runtime::watched::WatchExt;
use autoradio_runtime::{port_service, socket_unit};
use autoradio_watchdog::notify;

use crate::{
    config::{Config, ProgramMode},
    daemon::{Daemon, StartError},
};

/// How often the status line is updated. Load reports have the same interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum time between warnings. Without it, a node at its capacity limit would warn repeatedly as it alternates
/// between full and not full.
const WARN_EVERY: Duration = Duration::from_secs(300);

/// The status of a daemon that is not a cluster member: the next command to run, and any port conflicts.
pub(crate) async fn waiting(config: &Config) -> String {
    let next = StartError::NotInitialised.to_string();
    if !socket_unit::is_expected() {
        return next;
    }
    let icecast = (config.icecast != ProgramMode::Off).then_some(&config.icecast_listen);
    let groups: [Vec<u16>; 2] = [
        config.peer_listen.iter().chain(&config.client_listen).map(|at| at.port()).collect(),
        icecast.iter().map(|at| at.port()).collect(),
    ];
    let find_conflicts = move || {
        let conflicts = groups.into_iter().filter_map(|ports| ports.into_iter().find_map(port_service::conflict));
        conflicts.chain(socket_unit::has_failed().then(port_service::socket_unit_failure)).collect::<Vec<_>>()
    };
    match tokio::task::spawn_blocking(find_conflicts).await {
        Ok(conflicts) if !conflicts.is_empty() => format!("{next}. Found at startup: {}", conflicts.join("; ")),
        _ => next,
    }
}

/// Keeps the `systemctl status` line current while a node is running.
pub(super) async fn show(daemon: &Daemon) {
    let (presence, mut shown, mut warned) = (daemon.watch_context(), String::new(), None::<Instant>);
    loop {
        autoradio_runtime::aligned::sleep(POLL_INTERVAL).await;
        let Ok(context) = presence.value() else {
            shown.clear();
            continue;
        };
        let view = context.view.now();
        if let Err(reason @ (IneligibleReason::ClientsFull | IneligibleReason::BandwidthFull)) =
            eligibility(&view, view.me)
            && warned.is_none_or(|at| at.elapsed() >= WARN_EVERY)
        {
            warned = Some(Instant::now());
            tracing::warn!(
                max_clients = context.config.max_clients,
                bwlimit = context.config.bwlimit_mbit_per_s,
                "this node gets no new listeners: {reason}. Raise the limit in /etc/autoradio/autoradio.toml, or add a node"
            );
        }
        if notify::is_enabled() {
            let line = status_line(&view);
            if line != shown {
                notify::status(&line);
                shown = line;
            }
        }
    }
}
