//! Handles SIGUSR2, which systemd sends for a restart (`RestartKillSignal=`). The node keeps serving until it holds the
//! restart lock.

use autoradio_watched::Watched;
use tokio::{signal::unix::Signal, sync::watch};

use crate::{admin::Presence, daemon::restart_turn, notify};

/// Returns when the process should exit for a restart. The result is true if it has a node whose connections can be
/// handed over.
pub(crate) async fn due(mut signal: Option<Signal>, contexts: watch::Receiver<Presence>) -> bool {
    while let Some(signal) = &mut signal
        && signal.recv().await.is_some()
    {
        if !notify::is_heard() {
            tracing::warn!("ignoring SIGUSR2: without systemd (NOTIFY_SOCKET), nothing would start the next process");
            continue;
        }
        let Ok(context) = contexts.value() else { return false };
        let mut told = String::new();
        let waiting = |whom: &str| {
            let status = format!("waiting for its turn to restart (needs {whom})");
            notify::more_time(&status);
            if status != told {
                tracing::info!("{status}");
                told = status;
            }
        };
        restart_turn::take(&context.raft, &context.config.name, waiting).await;
        notify::more_time("handing listeners and sources over");
        return true;
    }
    std::future::pending().await
}

//~ told>logged
