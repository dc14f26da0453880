//! Handles SIGUSR2, which systemd sends for a restart (`RestartKillSignal=`). The node keeps serving until it holds the
//! restart lock.

use autoradio_runtime::watched::WatchExt;
use autoradio_watchdog::notify;
use tokio::{signal::unix::Signal, sync::watch};

use crate::{context::NodeState, daemon::restart_lock};

/// Returns when the process should exit for a restart. The result is true if a node is running, so that its connections
/// can be handed over.
pub(crate) async fn due(mut signal: Option<Signal>, contexts: watch::Receiver<NodeState>) -> bool {
    while let Some(signal) = &mut signal
        && signal.recv().await.is_some()
    {
        if !notify::is_enabled() {
            tracing::warn!("ignoring SIGUSR2: without systemd (NOTIFY_SOCKET), nothing would start the next process");
            continue;
        }
        let Ok(context) = contexts.value() else { return false };
        let mut logged = String::new();
        let waiting = |whom: &str| {
            let status = format!("waiting for its turn to restart (depends on {whom})");
            notify::extend_timeout(&status);
            if status != logged {
                tracing::info!("{status}");
                logged = status;
            }
        };
        restart_lock::acquire(&context.raft, &context.config.name, waiting).await;
        notify::extend_timeout("handing listeners and sources over");
        return true;
    }
    std::future::pending().await
}
