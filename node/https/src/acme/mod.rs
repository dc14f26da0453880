//! ACME (RFC 8555): whoever leads orders a certificate when one is due. An order that is broken off is not taken up again: the next
//! leader makes its own, with the same account.

mod account;
mod http;
mod nonce;
mod order;
mod propagation;

use std::time::Duration;

use autoradio_machine::ACME_CHALLENGE_KEY;
use autoradio_process::backoff::Backoff;
use tokio::time::{sleep, timeout};

use crate::{
    Context,
    context::lifetime,
    error::Error,
    store::{self, CERTIFICATE_KEY, Issued, Secrets},
};

/// How often it is looked whether something is to be done.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The first wait after a failure, and the longest: Let's Encrypt forgives five failed validations an hour.
const RETRY: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30 * 60));
/// For a whole order, whose steps have their own limits.
const ORDER_LIMIT: Duration = Duration::from_secs(600);
/// How often it is tried to store a certificate: a CA gives few for the same names, five a week.
const STORE_TRIES: usize = 10;
/// Of what a CA says, so much goes into the status.
const PROBLEM_CHARS_MAX: usize = 600;

/// What the cluster's settings ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Wanted {
    domain: String,
    email: String,
    directory: String,
}

/// What is this node's to see to.
fn wanted(ctx: &Context) -> Option<Wanted> {
    let settings = ctx.view.now().settings.clone();
    (ctx.raft.leads() && !settings.acme_email.is_empty()).then(|| Wanted {
        domain: settings.domain.clone(),
        email: settings.acme_email.clone(),
        directory: settings.acme_directory.clone(),
    })
}

/// Never returns.
pub(crate) async fn keep_renewed(ctx: &Context) {
    loop {
        let now = wanted(ctx);
        let changed = async {
            while wanted(ctx) == now {
                sleep(LOOK_EVERY).await;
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
                // No CA was troubled with that, and it is mended by one command.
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
    // The leader before may have got one a moment ago.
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
    // A failure, so that the next order waits.
    is_good().then_some(()).ok_or(Error::DueAlready)
}

fn is_good(issued: &Issued, wanted: &Wanted, now_s: i64) -> bool {
    (&issued.domain, &issued.directory) == (&wanted.domain, &wanted.directory)
        && issued.certified().is_ok_and(|certified| !lifetime(&certified).is_due(now_s))
}
