//! Shows the progress of joining or catching up on a terminal. It prints whole lines, because the log shares the
//! terminal.

use std::{
    io::{IsTerminal, stderr},
    path::PathBuf,
    time::{Duration, Instant},
};

use autoradio_proto::admin::{CatchUp, StateRequest, setup_client::SetupClient};
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::{config::Config, daemon::socket, log};

/// Delay before each progress line. Most starts finish before the first line is printed.
const INTERVAL: Duration = Duration::from_secs(2);

/// Prints the daemon's progress until the daemon has caught up or the returned handle is dropped. The daemon may run in
/// another process. Does nothing without a terminal.
pub(crate) fn show(config: &Config) -> Option<AbortOnDropHandle<()>> {
    let socket = config.admin_socket.clone().filter(|_| stderr().is_terminal())?;
    Some(AbortOnDropHandle::new(tokio::spawn(follow(socket))))
}

async fn follow(path: PathBuf) {
    let (began, mut first) = (Instant::now(), None);
    loop {
        sleep(INTERVAL).await;
        let ask = async { SetupClient::new(socket::connect(&path).await.ok()??).state(StateRequest {}).await.ok() };
        // Skip this line if the daemon does not respond. The main command reports that failure.
        let Ok(Some(state)) = timeout(INTERVAL, ask).await else { continue };
        let Some(now) = state.into_inner().catch_up else { return };
        if now.applied_index >= now.wanted_index {
            log::print_error(format_args!("{} s: {}", began.elapsed().as_secs(), now.waiting_for));
        } else {
            let (since, from) = *first.get_or_insert((Instant::now(), now.applied_index));
            log::print_error(catching_up(&now, from, since.elapsed()));
        }
    }
}

/// Formats the progress. The remaining time is estimated from the rate so far: `took` is the time spent applying the
/// entries since index `from`.
fn catching_up(now: &CatchUp, from: u64, took: Duration) -> String {
    let (done, left) = (now.applied_index.saturating_sub(from), now.wanted_index.saturating_sub(now.applied_index));
    let left_ms = (took.as_millis() * u128::from(left)).checked_div(done.into());
    let estimate = left_ms.map(|ms| format!(", about {} s left", ms.div_ceil(1_000))).unwrap_or_default();
    format!("catching up: entry {} of {}{estimate}", now.applied_index, now.wanted_index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_an_estimate_once_it_has_moved() {
        let now = CatchUp { applied_index: 300, wanted_index: 1_000, ..CatchUp::default() };
        assert_eq!(catching_up(&now, 300, INTERVAL), "catching up: entry 300 of 1000");
        assert_eq!(catching_up(&now, 100, INTERVAL), "catching up: entry 300 of 1000, about 7 s left");
    }
}
