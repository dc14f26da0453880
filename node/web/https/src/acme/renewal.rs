//! The leader's renewal loop. It gathers the inputs of [`RenewalState`], and performs what is due.

use std::time::Duration;

use autoradio_machine::{ACME_CHALLENGE_KEY, ACME_HTTP_CHALLENGE_KEY};
use autoradio_text::redact;
use tokio::time::{Instant, sleep, timeout};

use super::{
    config::AcmeConfig,
    http::Client,
    order, renewal_info,
    subject::{self, Subject},
};
use crate::{
    context::Context,
    details::CertificateDetails,
    error::Error,
    rules::{DelegationCheck, RenewalState},
    state_store,
    store::{self, CERTIFICATE_KEY, Secrets, StoredCertificate},
};

/// How often to check the delegation while a certificate is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often to look up the names of nodes that the certificate does not cover.
const NAMES_INTERVAL: Duration = Duration::from_secs(30);
/// Timeout for each half of an order, before and from validation. Each step also has its own timeout.
const ORDER_TIMEOUT: Duration = Duration::from_secs(600);
/// Number of attempts to store a new certificate. Losing a certificate is costly, because a CA issues only five per
/// week for the same names.
const STORE_ATTEMPTS: usize = 10;
const STORE_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Renews the certificate for as long as this node is the leader and the settings stay the same.
pub(super) struct Renewer<'a> {
    ctx: &'a Context,
    config: &'a AcmeConfig,
    secrets: Secrets<'a>,
    state: RenewalState,
    /// The result of the last check; `None` before this leader's first one.
    subject: Option<Subject>,
    next_check: Instant,
    /// The names for which the certificate must be replaced.
    uncovered_names: Vec<String>,
    next_names_check: Instant,
}

impl<'a> Renewer<'a> {
    /// Continues from the previous leader's state.
    pub(super) async fn resume(ctx: &'a Context, config: &'a AcmeConfig) -> Result<Self, Error> {
        if let Some(error) = ctx.missing_prerequisite() {
            return Err(error);
        }
        let secrets = Secrets::open(&ctx.raft).await?;
        // Catch up with the log, because the previous leader may have just stored a certificate or a failure.
        ctx.raft.barrier().await?;
        let mut state = state_store::load(ctx);
        if state.is_validating {
            state.attempt_failed(Error::Interrupted.summary(), None, ctx.now_s());
        }
        state.observe_settings(&config.target_hash(), &config.account_hash());
        let now = Instant::now();
        Ok(Self {
            ctx,
            config,
            secrets,
            state,
            subject: None,
            next_check: now,
            uncovered_names: Vec::new(),
            next_names_check: now,
        })
    }

    /// Performs whatever is due. Returns the reason why a certificate that is due cannot be obtained.
    pub(super) async fn step(&mut self) -> Result<Option<String>, Error> {
        self.check_names().await;
        let current = self.observe_certificate();
        let lifetime = current.as_ref().map(|current| current.lifetime);
        if let Some((id, request)) = state_store::request(&self.ctx.raft) {
            self.state.observe_request(id, request.skips_check, self.ctx.now_s());
        }
        if let Some(current) = &current {
            self.poll_renewal_info(current).await;
        }
        if !self.state.is_due(lifetime, self.ctx.now_s()) {
            self.save().await?;
            store::delete(&self.ctx.raft, ACME_CHALLENGE_KEY).await?;
            store::delete(&self.ctx.raft, ACME_HTTP_CHALLENGE_KEY).await?;
            return Ok(None);
        }
        if self.state.check.is_none() || self.next_check <= Instant::now() {
            let keeps_wildcard = current.as_ref().is_some_and(|it| subject::keeps_wildcard(it, self.ctx.now_s()));
            let (subject, check) = subject::choose(self.ctx, self.config, keeps_wildcard).await?;
            self.subject = Some(subject);
            self.state.observe_check(check, self.ctx.now_s());
            self.next_check = Instant::now() + CHECK_INTERVAL;
        }
        // Save first: a leader that cannot store its back-off must not order.
        self.save().await?;
        if let Some(subject) = self.subject.clone().filter(|_| self.state.next_attempt_s(lifetime) <= self.ctx.now_s())
        {
            let is_issued = self.attempt(&subject, current.as_ref()).await;
            if is_issued {
                self.uncovered_names.clear();
            }
            self.observe_certificate();
            self.save().await?;
            if is_issued {
                return Ok(None);
            }
        }
        let problem = self.state.problem(lifetime, self.ctx.now_s());
        Ok(problem.map(|problem| format!("{problem}; {}", self.retry_notice(self.state.next_attempt_s(lifetime)))))
    }

    fn retry_notice(&self, next_attempt_s: i64) -> String {
        match (&self.state.check, jiff::Timestamp::from_second(next_attempt_s)) {
            (Some(DelegationCheck::Failed(_)), _) if self.state.retry_after_s <= self.ctx.now_s() => {
                "the leader orders a certificate when its DNS check passes".into()
            }
            (_, Ok(time)) => format!("the leader retries at {time}"),
            (_, Err(_)) => "the leader retries later".into(),
        }
    }

    async fn save(&self) -> Result<(), Error> {
        state_store::save(self.ctx, &self.state).await
    }

    /// The stored certificate, if it is for the current domain and CA.
    fn stored_certificate(&self) -> Option<CertificateDetails> {
        let stored = self.secrets.get::<StoredCertificate>(CERTIFICATE_KEY);
        stored
            .filter(|stored| stored.domain == self.config.domain && stored.directory == self.config.directory)
            .and_then(|stored| CertificateDetails::of(&stored.certified().ok()?))
    }

    async fn check_names(&mut self) {
        if self.next_names_check <= Instant::now()
            && let Some(stored) = self.stored_certificate()
        {
            self.uncovered_names = subject::uncovered_names(&self.ctx.view.now(), &self.config.domain, &stored).await;
            self.next_names_check = Instant::now() + NAMES_INTERVAL;
        }
    }

    /// Returns the stored certificate, if it covers the nodes.
    fn observe_certificate(&mut self) -> Option<CertificateDetails> {
        let needed = if self.config.domain.is_empty() {
            subject::addresses(&self.ctx.view.now(), &self.config.directory).iter().map(ToString::to_string).collect()
        } else {
            self.uncovered_names.clone()
        };
        let current = self.stored_certificate().filter(|it| needed.iter().all(|name| it.names.contains(name)));
        let summary = current.as_ref().map(|current| (current.serial.as_str(), current.lifetime));
        self.state.observe_certificate(summary, self.ctx.now_s());
        current
    }

    async fn poll_renewal_info(&mut self, current: &CertificateDetails) {
        let now_s = self.ctx.now_s();
        // RFC 9773 §4.3 forbids requests for an expired certificate.
        let is_due =
            (self.state.next_poll_s.max(self.state.retry_after_s)..current.lifetime.not_after_s).contains(&now_s);
        let Some(id) = current.renewal_id.as_ref().filter(|_| is_due) else { return };
        let (window, retry_after_s) = match Client::new().await {
            Ok(client) => (renewal_info::fetch(&client, &self.config.directory, id).await, client.last_retry_after_s()),
            Err(error) => (Err(error), None),
        };
        match window {
            Ok(window) => self.state.observe_window(window, retry_after_s, self.ctx.now_s()),
            Err(error) => {
                tracing::warn!(error = error.summary(), "cannot get the certificate's renewal information");
                self.state.poll_failed(error.summary(), retry_after_s, self.ctx.now_s());
            }
        }
    }

    /// Orders a certificate, and records a failure in the state. Returns whether a new certificate was stored.
    async fn attempt(&mut self, subject: &Subject, current: Option<&CertificateDetails>) -> bool {
        let directory = redact::urls_in(&self.config.directory);
        tracing::info!(domain = self.config.domain, ?subject, directory, "ordering a certificate");
        let (error, retry_after_s) = match Client::new().await {
            Ok(client) => {
                let Err(error) = self.order(&client, subject, current).await else { return true };
                let retry_after_s = client.demanded_wait_s(&error);
                (error, retry_after_s)
            }
            Err(error) => (error, None),
        };
        self.state.attempt_failed(error.summary(), retry_after_s, self.ctx.now_s());
        false
    }

    async fn order(
        &mut self,
        client: &Client,
        subject: &Subject,
        current: Option<&CertificateDetails>,
    ) -> Result<(), Error> {
        let timed_out = |_| Error::TimedOut(ORDER_TIMEOUT);
        let replaces = current.filter(|_| self.state.window.is_some()).and_then(|current| current.renewal_id.clone());
        let preparing = order::prepare(self.ctx, &self.secrets, client, self.config, subject, replaces);
        let prepared = timeout(ORDER_TIMEOUT, preparing).await.map_err(timed_out)??;
        self.state.begin_validation(self.ctx.now_s());
        self.save().await?;
        let issued =
            timeout(ORDER_TIMEOUT, order::complete(prepared, self.config, subject)).await.map_err(timed_out)??;
        issued.certified()?;
        let mut tries = 1..STORE_ATTEMPTS;
        while let Err(error) = self.secrets.put(CERTIFICATE_KEY, &issued).await {
            tries.next().ok_or(error)?;
            sleep(STORE_RETRY_INTERVAL).await;
        }
        Ok(())
    }
}
