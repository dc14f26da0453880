//! Sends join requests to cluster members, and retries them.

use std::time::Duration;

use autoradio_cluster::membership::{self, Applicant, JoinError, JoinOutcome};
use autoradio_runtime::backoff::Backoff;
use rcgen::KeyPair;
use tokio::time::Instant;

use super::{StartError, identity::peer_url};
use crate::config::Config;

/// Initial and maximum delay between attempts.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(3));

/// Tries each URL until a member accepts or permanently rejects this node. If no member does, returns the last error.
pub(super) async fn request_join(
    urls: &[String],
    applicant: &Applicant,
    key: &KeyPair,
) -> Result<JoinOutcome, JoinError> {
    let mut last = JoinError::Unreachable { url: "any member".into(), reason: "no other members are listed".into() };
    for url in urls {
        match membership::enrol(url, applicant, key).await {
            Err(error) if error.is_retryable() => last = error,
            asked => return asked,
        }
    }
    Err(last)
}

pub(super) fn applicant(config: &Config) -> Applicant {
    Applicant { name: config.name.clone(), peer_urls: config.peer_urls.iter().map(|url| peer_url(url)).collect() }
}

/// Retry state of a join: the deadline, the backoff and the last error. An error is logged only when it changes.
pub(super) struct JoinRetry {
    limit: Duration,
    deadline: Instant,
    backoff: Backoff,
    last: String,
}

impl JoinRetry {
    pub(super) fn new(limit: Duration) -> Self {
        let backoff = Backoff::new(RETRY.0, RETRY.1);
        Self { limit, deadline: Instant::now() + limit, backoff, last: String::new() }
    }

    pub(super) fn has_failed(&self) -> bool {
        !self.last.is_empty()
    }

    pub(super) fn record_error(&mut self, error: &JoinError) {
        let message = error.to_string();
        if message != self.last {
            tracing::info!("cannot join yet: {message}; retrying for up to {:?}", self.limit);
            self.last = message;
        }
    }

    pub(super) async fn wait(&mut self, urls: &[String]) -> Result<(), StartError> {
        if urls.is_empty() || Instant::now() >= self.deadline {
            let last = std::mem::take(&mut self.last);
            return Err(StartError::JoinTimedOut { urls: urls.join(", "), limit: self.limit, last });
        }
        tokio::time::sleep(self.backoff.next_delay()).await;
        Ok(())
    }
}
