//! ACME (RFC 8555). The leader orders a certificate when one is due. An interrupted order is not resumed: the next
//! leader starts a new one with the same account.

mod account;
mod config;
mod delegation;
mod dns_query;
mod http;
mod nonce;
mod order;
mod propagation;
mod renewal;
mod renewal_info;
mod subject;

use std::time::Duration;

use autoradio_cluster::raft::CatalogPoll;
use tokio::time::sleep;

pub(crate) use self::subject::certified_address;
use self::{config::AcmeConfig, renewal::Renewer};
use crate::context::Context;

/// How often to check the settings, the leadership and the certificate's expiry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The delay after an error within the cluster, such as a failed write to the store.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Renews the certificate whenever this node is responsible for it. Never returns.
pub(crate) async fn keep_renewed(ctx: &Context) {
    loop {
        let now = AcmeConfig::active(ctx);
        let changed = async {
            let mut poll = CatalogPoll::new(&ctx.raft, POLL_INTERVAL);
            while AcmeConfig::active(ctx) == now {
                poll.next(now.is_some() || !ctx.raft.settings().acme_email.is_empty()).await;
            }
        };
        match &now {
            Some(now) => tokio::select! { () = changed => {}, () = run(ctx, now) => {} },
            None => changed.await,
        }
        ctx.problems.ordering.send_replace(None);
    }
}

async fn run(ctx: &Context, config: &AcmeConfig) {
    let mut renewer = loop {
        match Renewer::resume(ctx, config).await {
            Ok(renewer) => break renewer,
            Err(error) => report(ctx, Some(error.summary())),
        }
        sleep(RETRY_INTERVAL).await;
    };
    loop {
        let (problem, wait) = match renewer.step().await {
            Ok(problem) => (problem, POLL_INTERVAL),
            Err(error) => (Some(error.summary()), RETRY_INTERVAL),
        };
        report(ctx, problem);
        sleep(wait).await;
    }
}

/// Shows the problem in the status, and logs it if it is new.
fn report(ctx: &Context, problem: Option<String>) {
    let problem = problem.map(|why| format!("cannot obtain a new certificate for HTTPS: {why}"));
    if ctx.problems.ordering.send_replace(problem.clone()) != problem
        && let Some(problem) = problem
    {
        tracing::warn!("{problem}");
    }
}
