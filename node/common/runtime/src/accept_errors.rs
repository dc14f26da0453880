//! Handles errors from `accept`, mainly running out of descriptors (EMFILE, ENFILE). After such an error the client
//! stays in the accept queue, so an immediate retry would spin the CPU.

use std::{
    io,
    time::{Duration, Instant},
};

use tokio::time::sleep;

/// Delay before `accept` is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Minimum interval between warnings, so that clients cannot flood the log.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Logs `accept` errors on one port and delays the retry. Such errors never close the listening socket.
#[derive(Debug)]
pub struct AcceptErrorHandler {
    clients: &'static str,
    last_logged: Option<Instant>,
}

impl AcceptErrorHandler {
    /// Creates a handler. `clients` names the port's clients in the log.
    pub fn new(clients: &'static str) -> Self {
        Self { clients, last_logged: None }
    }

    /// Handles an `accept` error. The future completes when it is time to retry.
    pub async fn on_error(&mut self, error: &io::Error) {
        // The client aborted this connection. The next connection can be accepted at once.
        if error.kind() == io::ErrorKind::ConnectionAborted {
            return;
        }
        if self.last_logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            self.last_logged = Some(Instant::now());
            tracing::warn!(%error, "cannot accept connections from {}; retrying", self.clients);
        }
        sleep(RETRY_DELAY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn retry_is_delayed_when_out_of_descriptors() {
        let (mut handler, began) = (AcceptErrorHandler::new("nobody"), Instant::now());
        handler.on_error(&io::ErrorKind::ConnectionAborted.into()).await;
        assert!(handler.last_logged.is_none(), "an aborted connection is not logged");
        handler.on_error(&io::Error::from_raw_os_error(24)).await;
        assert!(handler.last_logged.is_some() && began.elapsed() >= RETRY_DELAY);
    }
}
