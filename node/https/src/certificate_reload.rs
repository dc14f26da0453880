//! Takes the newest certificate into use. What cannot be used changes nothing, and is told.

use std::time::Duration;

use autoradio_cluster::tls::Certified;
use autoradio_process::backoff::jittered;
use bytes::Bytes;
use tokio::time::sleep;

use crate::{
    Context,
    error::Error,
    store::{self, CERTIFICATE_KEY, Issued, Secrets},
};

/// How often the store is looked at, which is in memory.
const STORE_EVERY: Duration = Duration::from_millis(500);
/// How often files are read, and what failed is tried again. Time stamps say nothing: tools keep them, or exchange links.
const FILES_EVERY: Duration = Duration::from_secs(2);

/// Never returns.
pub(crate) async fn follow(ctx: &Context) {
    let mut seen = None;
    loop {
        let failed = look(ctx, &mut seen).await.err();
        let problem = failed.map(|error| format!("its newest certificate for HTTPS is not in use: {error}"));
        if ctx.problems.loading.send_replace(problem.clone()) != problem
            && let Some(problem) = &problem
        {
            tracing::warn!("this node: {problem}");
        }
        sleep(if ctx.files.is_some() || problem.is_some() { jittered(FILES_EVERY) } else { STORE_EVERY }).await;
    }
}

async fn look(ctx: &Context, seen: &mut Option<Bytes>) -> Result<(), Error> {
    let certified = match (ctx.files.clone(), store::get(&ctx.raft, CERTIFICATE_KEY)) {
        (Some(files), _) => tokio::task::spawn_blocking(move || Certified::read(&files)).await??,
        (None, sealed) if sealed.is_none() || sealed == *seen => return Ok(()),
        (None, sealed) => {
            let issued: Issued = Secrets::open(&ctx.raft).await?.get(CERTIFICATE_KEY).ok_or(Error::Unreadable)?;
            issued.certified().inspect(|_| *seen = sealed)?
        }
    };
    let days_left = certified.facts.not_after_s.saturating_sub(ctx.now_s()) / 86_400;
    if ctx.certificate.set(certified) {
        tracing::info!(days_left, "a new certificate for HTTPS is in use");
    }
    Ok(())
}
