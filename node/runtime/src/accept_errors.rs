//! Handles errors from `accept`, above all running out of descriptors (EMFILE, ENFILE). The client then stays in the
//! accept queue, so an immediate retry would spin the CPU.

use std::{
    io,
    time::{Duration, Instant},
};

use tokio::time::sleep;

/// Delay before `accept` is retried.
const PAUSE: Duration = Duration::from_millis(100);

/// Minimum interval between warnings, so that clients cannot flood the log.
const TELL_EVERY: Duration = Duration::from_secs(60);

/// Logs `accept` errors on one port and delays the retry. Such errors never close the listening socket.
#[derive(Debug)]
pub struct Accepting {
    whose: &'static str,
    told: Option<Instant>,
}

impl Accepting {
    /// Creates a handler. `clients` names the port's clients in the log.
    pub fn new(whose: &'static str) -> Self {
        Self { whose, told: None }
    }

    /// Handles an error and returns when `accept` should be retried.
    pub async fn failed(&mut self, error: &io::Error) {
        // The client aborted this connection. The next connection can be accepted at once.
        if error.kind() == io::ErrorKind::ConnectionAborted {
            return;
        }
        if self.told.is_none_or(|at| at.elapsed() >= TELL_EVERY) {
            self.told = Some(Instant::now());
            tracing::warn!(%error, "cannot accept connections from {}; retrying", self.whose);
        }
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn it_waits_where_asking_again_would_fail_again() {
        let (mut accepting, began) = (Accepting::new("nobody"), Instant::now());
        accepting.failed(&io::ErrorKind::ConnectionAborted.into()).await;
        assert!(accepting.told.is_none(), "an aborted connection is not logged");
        accepting.failed(&io::Error::from_raw_os_error(24)).await;
        assert!(accepting.told.is_some() && began.elapsed() >= PAUSE);
    }
}

//~ Accepting>AcceptErrorHandler PAUSE>RETRY_DELAY TELL_EVERY>LOG_INTERVAL whose>clients told>last_logged failed>on_error accepting>handler it_waits_where_asking_again_would_fail_again>retry_is_delayed_when_out_of_descriptors
