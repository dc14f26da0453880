//! SIGUSR2, which systemd sends for a restart (`RestartKillSignal=`): the node serves on until it is its turn.

use autoradio_watched::Watched;
use tokio::{signal::unix::Signal, sync::watch};

use crate::{admin::Presence, daemon::restart_turn, notify};

/// Returns when the process is to make way for the next one; whether it has a node, whose connections that can take over.
pub(crate) async fn due(mut signal: Option<Signal>, contexts: watch::Receiver<Presence>) -> bool {
    while let Some(signal) = &mut signal
        && signal.recv().await.is_some()
    {
        if !notify::is_heard() {
            tracing::warn!("SIGUSR2 is passed over: without systemd (NOTIFY_SOCKET) nobody starts the next process");
            continue;
        }
        let Ok(context) = contexts.value() else { return false };
        let mut told = String::new();
        let waiting = |whom: &str| {
            let status = format!("waiting for its turn to restart: for {whom}");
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
