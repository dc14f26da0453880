//! Loads the newest certificate. If it is unusable, the old one stays in use and the problem is reported.

use std::time::Duration;

use autoradio_cluster::{tls::CertificateBundle, trust::self_signed_certificate};
use autoradio_runtime::{aligned, backoff::jittered};
use bytes::Bytes;
use tokio::time::sleep;

use crate::{
    Context,
    error::Error,
    store::{self, CERTIFICATE_KEY, Secrets, StoredCertificate},
};

/// How often to check the store, which is in memory.
const STORE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often to read the certificate files, and to retry after an error. The files are read each time because
/// modification times are unreliable: some tools preserve them or swap symlinks.
const FILE_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps `ctx.certificate` up to date. Never returns.
pub(crate) async fn keep_loaded(ctx: &Context) {
    let mut seen = None;
    loop {
        let failed = reload(ctx, &mut seen).await.err();
        let problem = failed.map(|error| format!("cannot load the newest certificate for HTTPS: {error}"));
        if ctx.problems.loading.send_replace(problem.clone()) != problem
            && let Some(problem) = &problem
        {
            tracing::warn!("this node: {problem}");
        }
        let is_slow = ctx.files.is_some() || problem.is_some();
        let wait = if is_slow { sleep(jittered(FILE_POLL_INTERVAL)) } else { aligned::sleep(STORE_POLL_INTERVAL) };
        wait.await;
    }
}

/// The certificate that was last read from the store.
struct Loaded {
    sealed: Bytes,
    bundle: CertificateBundle,
    is_for_addresses: bool,
}

async fn reload(ctx: &Context, seen: &mut Option<Loaded>) -> Result<(), Error> {
    let certified = match (ctx.files.clone(), store::get(&ctx.raft, CERTIFICATE_KEY)) {
        (Some(files), _) => tokio::task::spawn_blocking(move || CertificateBundle::read(&files)).await??,
        (None, None) => return install_self_signed(ctx, Replaces::Nothing).await,
        (None, Some(sealed)) => {
            if seen.as_ref().is_none_or(|loaded| loaded.sealed != sealed) {
                let Some(issued) = Secrets::open(&ctx.raft).await?.get::<StoredCertificate>(CERTIFICATE_KEY) else {
                    install_self_signed(ctx, Replaces::Nothing).await?;
                    return Err(Error::Unreadable);
                };
                *seen =
                    Some(Loaded { sealed, bundle: issued.certified()?, is_for_addresses: issued.domain.is_empty() });
            } else if ctx.certificate.get().is_some() && seen.as_ref().is_some_and(|it| !it.is_for_addresses) {
                return Ok(());
            }
            match seen {
                Some(it) if !it.is_for_addresses || ctx.covered_address(&it.bundle).is_some() => it.bundle.clone(),
                // Browsers warn about both, but the self-signed one has a fingerprint to compare.
                _ => return install_self_signed(ctx, Replaces::Any).await,
            }
        }
    };
    let days_left = certified.info.not_after_s.saturating_sub(ctx.now_s()) / 86_400;
    if ctx.certificate.set(certified) {
        tracing::info!(days_left, "loaded a new HTTPS certificate");
    }
    Ok(())
}

/// The real certificates that the self-signed one may replace.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replaces {
    Nothing,
    Any,
}

/// Call this only when no real certificate is about to load. Otherwise, listeners who reconnect after a restart would
/// get a certificate that they reject.
async fn install_self_signed(ctx: &Context, replaces: Replaces) -> Result<(), Error> {
    let is_needed =
        ctx.certificate.self_signed().is_none() && (replaces == Replaces::Any || ctx.certificate.get().is_none());
    let Some(path) = ctx.self_signed_file.as_ref().filter(|_| is_needed).cloned() else { return Ok(()) };
    let view = ctx.view.now();
    let name = view.catalog.members.get(&view.me).map(|me| me.name.clone()).unwrap_or_default();
    let bundle = tokio::task::spawn_blocking(move || self_signed_certificate(&path, &name)).await??;
    tracing::info!(fingerprint = bundle.fingerprint(), "serving HTTPS with a self-signed certificate");
    ctx.certificate.set_self_signed(bundle);
    Ok(())
}
