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
    store::{self, CERTIFICATE_KEY, Issued, Secrets},
};

/// How often to check the settings, the leadership and the certificate's expiry.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Initial and maximum delay after a failure. Let's Encrypt allows five failed validations per hour.
const RETRY: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30 * 60));
/// Covers a whole order. Each step also has its own timeout.
const ORDER_LIMIT: Duration = Duration::from_secs(600);
/// Attempts to store a new certificate. Losing one is costly: a CA issues only five per week for the same names.
const STORE_TRIES: usize = 10;
/// Maximum length of an error in the status. The text may come from the CA.
const PROBLEM_CHARS_MAX: usize = 600;

/// The cluster's ACME settings.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Wanted {
    domain: String,
    email: String,
    directory: String,
}

/// Returns the ACME settings if this node must renew the certificate: it is the leader, and `acme-email` is set.
fn wanted(ctx: &Context) -> Option<Wanted> {
    let settings = ctx.view.now().settings.clone();
    (ctx.raft.leads() && !settings.acme_email.is_empty()).then(|| Wanted {
        domain: settings.domain.clone(),
        email: settings.acme_email.clone(),
        directory: settings.acme_directory.clone(),
    })
}

/// Renews the certificate whenever this node is responsible for it. Never returns.
pub(crate) async fn keep_renewed(ctx: &Context) {
    loop {
        let now = wanted(ctx);
        let changed = async {
            while wanted(ctx) == now {
                aligned::sleep(LOOK_EVERY).await;
            }
        };
        match &now {
            Some(now) => tokio::select! { () = changed => {}, () = see_to(ctx, now) => {} },
            None => changed.await,
        }
        ctx.problems.ordering.send_replace(None);
    }
}

async fn see_to(ctx: &Context, wanted: &Wanted) {
    let mut backoff = Backoff::new(RETRY.0, RETRY.1);
    loop {
        let (problem, wait) = match renew_if_due(ctx, wanted).await {
            Ok(()) => {
                backoff.reset();
                (None, LOOK_EVERY)
            }
            Err(error) => {
                let why: String =
                    error.to_string().chars().filter(|c| !c.is_control()).take(PROBLEM_CHARS_MAX).collect();
                // No backoff: this error is raised before the CA is contacted, and one command fixes it.
                let wait = if matches!(error, Error::Plain) { RETRY.0 } else { backoff.step() };
                (Some(format!("no new certificate for HTTPS: {why}")), wait)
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

async fn renew_if_due(ctx: &Context, wanted: &Wanted) -> Result<(), Error> {
    if wanted.domain.is_empty() {
        return Err(Error::NoDomain);
    }
    let secrets = Secrets::open(&ctx.raft).await?;
    let is_good = || secrets.get(CERTIFICATE_KEY).is_some_and(|issued| is_good(&issued, wanted, ctx.now_s()));
    if is_good() {
        return store::delete(&ctx.raft, ACME_CHALLENGE_KEY).await;
    }
    // The previous leader may have just stored a certificate.
    ctx.raft.barrier().await?;
    if is_good() {
        return Ok(());
    }
    tracing::info!(domain = wanted.domain, directory = wanted.directory, "ordering a certificate");
    let issued =
        timeout(ORDER_LIMIT, order::order(ctx, &secrets, wanted)).await.map_err(|_| Error::Slow(ORDER_LIMIT))??;
    issued.certified()?;
    let mut tries = 1..STORE_TRIES;
    while let Err(error) = secrets.put(CERTIFICATE_KEY, &issued).await {
        tries.next().ok_or(error)?;
        sleep(RETRY.0).await;
    }
    // If the new certificate is already due for renewal, fail so that the next order backs off.
    is_good().then_some(()).ok_or(Error::DueAlready)
}

fn is_good(issued: &Issued, wanted: &Wanted, now_s: i64) -> bool {
    (&issued.domain, &issued.directory) == (&wanted.domain, &wanted.directory)
        && issued.certified().is_ok_and(|certified| !lifetime(&certified).is_due(now_s))
}

//~ LOOK_EVERY>POLL_INTERVAL RETRY>BACKOFF ORDER_LIMIT>ORDER_TIMEOUT STORE_TRIES>STORE_ATTEMPTS Wanted>AcmeConfig wanted#0>active_config wanted#3>config wanted#5>config wanted#11>config see_to>renew_with_retries is_good>is_current
