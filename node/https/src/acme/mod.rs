//! ACME (RFC 8555). The leader orders a certificate when one is due. An interrupted order is not resumed: the next
//! leader starts a new one with the same account.

mod account;
mod http;
mod nonce;
mod order;
mod propagation;

use std::time::Duration;

use autoradio_machine::ACME_CHALLENGE_KEY;
use autoradio_runtime::{aligned, backoff::Backoff};
use tokio::time::{sleep, timeout};

use crate::{
    Context,
    context::lifetime,
    error::Error,
    store::{self, CERTIFICATE_KEY, Secrets, StoredCertificate},
};

/// How often to check the settings, the leadership and the certificate's expiry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Initial and maximum delay after a failure. Let's Encrypt allows five failed validations per hour.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30 * 60));
/// Timeout for a whole certificate order. Each step also has its own timeout.
const ORDER_TIMEOUT: Duration = Duration::from_secs(600);
/// Number of attempts to store a new certificate. Losing a certificate is costly, because a CA issues only five per
/// week for the same names.
const STORE_ATTEMPTS: usize = 10;
/// Maximum length of an error in the status. The text may come from the CA.
const PROBLEM_CHARS_MAX: usize = 600;

/// The cluster's ACME settings.
#[derive(Clone, Debug, PartialEq, Eq)]
struct AcmeConfig {
    domain: String,
    email: String,
    directory: String,
}

/// Returns the ACME settings if this node must renew the certificate: it is the leader, and `acme-email` is set.
fn active_config(ctx: &Context) -> Option<AcmeConfig> {
    let settings = ctx.view.now().settings.clone();
    (ctx.raft.is_leader() && !settings.acme_email.is_empty()).then(|| AcmeConfig {
        domain: settings.domain.clone(),
        email: settings.acme_email.clone(),
        directory: settings.acme_directory.clone(),
    })
}

/// Renews the certificate whenever this node is responsible for it. Never returns.
pub(crate) async fn keep_renewed(ctx: &Context) {
    loop {
        let now = active_config(ctx);
        let changed = async {
            while active_config(ctx) == now {
                aligned::sleep(POLL_INTERVAL).await;
            }
        };
        match &now {
            Some(now) => tokio::select! { () = changed => {}, () = renew_with_retries(ctx, now) => {} },
            None => changed.await,
        }
        ctx.problems.ordering.send_replace(None);
    }
}

async fn renew_with_retries(ctx: &Context, config: &AcmeConfig) {
    let mut backoff = Backoff::new(BACKOFF.0, BACKOFF.1);
    loop {
        let (problem, wait) = match renew_if_due(ctx, config).await {
            Ok(()) => {
                backoff.reset();
                (None, POLL_INTERVAL)
            }
            Err(error) => {
                let why: String =
                    error.to_string().chars().filter(|c| !c.is_control()).take(PROBLEM_CHARS_MAX).collect();
                // Retry `NoPeerTls` without backoff: it is raised before the CA is contacted, and `radioctl cluster
                // secure` fixes it.
                let wait = if matches!(error, Error::NoPeerTls) { BACKOFF.0 } else { backoff.next_delay() };
                (Some(format!("cannot obtain a new certificate for HTTPS: {why}")), wait)
            }
        };
        if ctx.problems.ordering.send_replace(problem.clone()) != problem
            && let Some(problem) = problem
        {
            tracing::warn!(retry_s = wait.as_secs(), "{problem}");
        }
        sleep(wait).await;
    }
}

async fn renew_if_due(ctx: &Context, config: &AcmeConfig) -> Result<(), Error> {
    if config.domain.is_empty() {
        return Err(Error::NoDomain);
    }
    let secrets = Secrets::open(&ctx.raft).await?;
    let is_current = || secrets.get(CERTIFICATE_KEY).is_some_and(|issued| is_current(&issued, config, ctx.now_s()));
    if is_current() {
        return store::delete(&ctx.raft, ACME_CHALLENGE_KEY).await;
    }
    // Catch up with the log before ordering, because the previous leader may have just stored a certificate.
    ctx.raft.barrier().await?;
    if is_current() {
        return Ok(());
    }
    tracing::info!(domain = config.domain, directory = config.directory, "ordering a certificate");
    let issued = timeout(ORDER_TIMEOUT, order::order(ctx, &secrets, config))
        .await
        .map_err(|_| Error::TimedOut(ORDER_TIMEOUT))??;
    issued.certified()?;
    let mut tries = 1..STORE_ATTEMPTS;
    while let Err(error) = secrets.put(CERTIFICATE_KEY, &issued).await {
        tries.next().ok_or(error)?;
        sleep(BACKOFF.0).await;
    }
    // If the new certificate is already due for renewal, fail so that the next order backs off.
    is_current().then_some(()).ok_or(Error::AlreadyDue)
}

fn is_current(issued: &StoredCertificate, config: &AcmeConfig, now_s: i64) -> bool {
    (&issued.domain, &issued.directory) == (&config.domain, &config.directory)
        && issued.certified().is_ok_and(|certified| !lifetime(&certified).is_due(now_s))
}
