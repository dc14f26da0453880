//! Handles SIGUSR2, which systemd sends for a restart (`RestartKillSignal=`). The node keeps serving until its next start
//! can succeed and its turn has come (invariant 19).

pub(crate) mod next_start;

use std::time::Duration;

use autoradio_admin::NoNode;
use autoradio_runtime::{backoff::jittered, watched::WatchExt};
use autoradio_watchdog::notify;
use tokio::{signal::unix::Signal, sync::watch, time::sleep};

use self::next_start::Program;
use crate::{
    context::{Context, NodeState},
    restart_turn,
};

/// Delay between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The delay after a failed check of the next start, which may run a program and look up names.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Returns when the process should exit for a restart. The result is true if a node is running, so that its connections
/// can be handed over.
pub(crate) async fn due(mut signal: Option<Signal>, contexts: watch::Receiver<NodeState>) -> bool {
    let program = Program::running();
    while let Some(signal) = &mut signal
        && signal.recv().await.is_some()
    {
        if !notify::is_enabled() {
            tracing::warn!("ignoring SIGUSR2: without systemd (NOTIFY_SOCKET), nothing would start the next process");
            continue;
        }
        let mut logged = String::new();
        // Look the node up each time, because it may be removed or recovered during the wait.
        loop {
            let context = match contexts.value() {
                Ok(context) => context,
                // A recovery replaces the node while it waits.
                Err(NoNode::Starting) if !logged.is_empty() => {
                    notify::extend_timeout(&logged);
                    sleep(RETRY_INTERVAL).await;
                    continue;
                }
                Err(_) => return false,
            };
            let Err(delay) = attempt(&context, &program).await else {
                notify::extend_timeout("handing listeners and sources over");
                return true;
            };
            let status = context.restart.load.value().describe().map(|text| format!("this node {text}"));
            let status = status.unwrap_or_else(|| "waiting for its turn to restart".into());
            notify::extend_timeout(&status);
            if status != logged {
                tracing::warn!("{status}");
                logged = status;
            }
            sleep(jittered(delay)).await;
        }
    }
    std::future::pending().await
}

/// Takes the turn to restart, or publishes the obstacle and returns the delay until the next attempt.
async fn attempt(context: &Context, program: &Program) -> Result<(), Duration> {
    let (load, is_forced) = (&context.restart.load, context.restart.is_forced());
    let wait_for = |awaited: String| {
        load.send_modify(|load| load.waits_for = Some(awaited));
        RETRY_INTERVAL
    };
    let has_failure = load.with_value(|load| load.failure.is_some());
    // The check is slower than a look at the turn, so a node that waits repeats it only to clear a failure.
    if let Some(awaited) = restart_turn::awaited(context).filter(|_| !is_forced && !has_failure) {
        return Err(wait_for(awaited));
    }
    let failure = next_start::failure(program, context).await;
    let has_failure = failure.is_some();
    load.send_modify(|load| load.failure = failure);
    if has_failure {
        return Err(RECHECK_INTERVAL);
    }
    restart_turn::take(context, is_forced).await.map_err(wait_for)?;
    load.send_modify(|load| load.waits_for = None);
    Ok(())
}
