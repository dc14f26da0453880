//! Sends join requests to cluster members, and retries them.

use std::time::Duration;

use autoradio_cluster::membership::{self, Applicant, JoinError};
use autoradio_proto::peer::JoinReply;
use autoradio_runtime::backoff::Backoff;
use tokio::time::Instant;

use super::StartError;
use crate::config::Config;

/// Initial and maximum delay between attempts.
const AGAIN: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(3));

/// Tries each URL until a member accepts or permanently rejects this node. Otherwise returns the last error.
pub(super) async fn ask_all(urls: &[String], applicant: &Applicant) -> Result<JoinReply, JoinError> {
    let mut last = JoinError::Unreachable { url: "any member".into(), reason: "the list has no other members".into() };
    for url in urls {
        match membership::ask_to_join(url, applicant).await {
            Err(error) if error.is_for_now() => last = error,
            asked => return asked,
        }
    }
    Err(last)
}

pub(super) fn applicant(config: &Config, must_be_added: bool) -> Applicant {
    Applicant { name: config.name.clone(), peer_urls: config.peer_urls.clone(), must_be_added }
}

/// Retry state of a join: the deadline, the backoff and the last error. An error is logged only when it changes.
pub(super) struct Waiting {
    limit: Duration,
    deadline: Instant,
    backoff: Backoff,
    last: String,
}

impl Waiting {
    pub(super) fn new(limit: Duration) -> Self {
        let backoff = Backoff::new(AGAIN.0, AGAIN.1);
        Self { limit, deadline: Instant::now() + limit, backoff, last: String::new() }
    }

    pub(super) fn heard(&self) -> bool {
        !self.last.is_empty()
    }

    pub(super) fn hear(&mut self, error: &JoinError) {
        let said = error.to_string();
        if said != self.last {
            tracing::info!("cannot join yet: {said}; retrying for up to {:?}", self.limit);
            self.last = said;
        }
    }

    pub(super) async fn wait(&mut self, urls: &[String]) -> Result<(), StartError> {
        if urls.is_empty() || Instant::now() >= self.deadline {
            let last = std::mem::take(&mut self.last);
            return Err(StartError::NobodyAnswered { urls: urls.join(", "), limit: self.limit, last });
        }
        tokio::time::sleep(self.backoff.step()).await;
        Ok(())
    }
}

//~ AGAIN>RETRY ask_all>request_join Waiting>JoinRetry heard>has_failed hear>record_error said>message
