//! Orders a certificate for the domain and its wildcard, validated by DNS-01 in the cluster's own zone.

use std::time::Duration;

use autoradio_machine::ACME_CHALLENGE_KEY;
use autoradio_runtime::backoff::Backoff;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeStatus, ChallengeType, Error as AcmeError,
    Identifier, NewOrder, Order, OrderStatus, RetryPolicy,
};

use super::{
    account::account,
    config::AcmeConfig,
    http::Client,
    nonce::{insist, is_problem},
    propagation,
};
use crate::{
    context::Context,
    error::Error,
    store::{self, ACCOUNT_KEY, Secrets, StoredCertificate},
};

/// How to poll the CA for the state of an order.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(180));
/// Number of attempts to download the certificate. An issued certificate counts against the CA's weekly limit even if
/// it is never downloaded.
const FETCH_ATTEMPTS: u32 = 5;
/// Initial and maximum delay between attempts to download the certificate.
const FETCH_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(15));
/// The time until resolvers have dropped the delegation check's test record. It exceeds the TTL of challenge records.
const TEST_RECORD_EXPIRY: Duration = Duration::from_secs(2);
const NO_DNS: AcmeError = AcmeError::Str("no dns-01 challenge was offered");

/// Creates an order and publishes its challenges. Nothing up to here counts as a failed validation.
pub(super) async fn prepare(
    ctx: &Context,
    secrets: &Secrets<'_>,
    client: &Client,
    config: &AcmeConfig,
    replaces: Option<CertificateIdentifier<'static>>,
) -> Result<Order, Error> {
    let order = match account(secrets, client, config).await {
        Ok(account) => create(&account, &config.domain, replaces).await.map_err(Error::from),
        Err(error) => Err(error),
    };
    // Treat `unauthorized` like a missing account, because the CA returns it for a deactivated account (RFC 8555
    // §7.3.6).
    if let Err(Error::Acme(error)) = &order
        && (is_problem(error, "accountDoesNotExist") || is_problem(error, "unauthorized"))
    {
        store::delete(&ctx.raft, ACCOUNT_KEY).await?;
    }
    let mut order = order?;
    let values = insist!(challenges(&mut order))?;
    if !values.is_empty() {
        store::put(&ctx.raft, ACME_CHALLENGE_KEY, values.join("\n")).await?;
        // The CA may use the same resolver as the delegation check, which may have cached the test record.
        let (propagated, ()) = tokio::join!(propagation::wait(ctx, &values), tokio::time::sleep(TEST_RECORD_EXPIRY));
        propagated?;
    }
    Ok(order)
}

/// Creates an order. Naming the certificate that it replaces exempts it from some rate limits (RFC 9773 §5).
async fn create(
    account: &Account,
    domain: &str,
    replaces: Option<CertificateIdentifier<'static>>,
) -> Result<Order, AcmeError> {
    let names = [domain.to_owned(), format!("*.{domain}")].map(Identifier::Dns);
    if let Some(replaces) = replaces {
        let replacement = NewOrder::new(&names).replaces(replaces);
        match insist!(account.new_order(&replacement)) {
            // The CA rejects the field if an interrupted order has used it, or if the account has changed.
            Err(error) if !is_problem(&error, "rateLimited") => {
                let error = Error::from(error).summary();
                tracing::info!(error, "the CA did not accept the order as a replacement; placing a plain order");
            }
            result => return result,
        }
    }
    let plain = NewOrder::new(&names);
    insist!(account.new_order(&plain))
}

/// Has the CA validate a prepared order, and downloads the certificate.
pub(super) async fn complete(mut order: Order, config: &AcmeConfig) -> Result<StoredCertificate, Error> {
    mark_ready(&mut order).await?;
    let status = insist!(order.poll_ready(&POLLING));
    if order.state().status == OrderStatus::Invalid {
        return Err(Error::ValidationFailed(insist!(failure_detail(&mut order))?));
    }
    status?;
    let key_pem = insist!(order.finalize())?;
    let (mut tries, mut backoff) = (1..FETCH_ATTEMPTS, Backoff::new(FETCH_BACKOFF.0, FETCH_BACKOFF.1));
    let chain_pem = loop {
        match insist!(order.poll_certificate(&POLLING)) {
            Err(error @ AcmeError::Timeout(Some(_))) => return Err(error.into()),
            Err(_) if tries.next().is_some() => tokio::time::sleep(backoff.next_delay()).await,
            fetched => break fetched?,
        }
    };
    Ok(StoredCertificate { domain: config.domain.clone(), directory: config.directory.clone(), chain_pem, key_pem })
}

/// Returns the TXT values to publish. Names that the CA has already validated need none.
async fn challenges(order: &mut Order) -> Result<Vec<String>, AcmeError> {
    let (mut all, mut values) = (order.authorizations(), Vec::new());
    while let Some(mut authorization) = all.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending {
            values.push(authorization.challenge(ChallengeType::Dns01).ok_or(NO_DNS)?.key_authorization().dns_value());
        }
    }
    Ok(values)
}

/// Notifies the CA that the challenges are ready for validation.
async fn mark_ready(order: &mut Order) -> Result<(), AcmeError> {
    let mut all = order.authorizations();
    while let Some(mut authorization) = all.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending {
            let mut challenge = authorization.challenge(ChallengeType::Dns01).ok_or(NO_DNS)?;
            // Mark only pending challenges, because the previous leader may already have marked this challenge as
            // ready.
            if challenge.status == ChallengeStatus::Pending {
                insist!(challenge.set_ready())?;
            }
        }
    }
    Ok(())
}

/// Returns the CA's error detail for the failed challenge.
async fn failure_detail(order: &mut Order) -> Result<String, AcmeError> {
    let mut all = order.authorizations();
    while let Some(mut authorization) = all.next().await.transpose()? {
        let challenges = &authorization.refresh().await?.challenges;
        if let Some(detail) = challenges.iter().find_map(|challenge| challenge.error.as_ref()?.detail.clone()) {
            return Ok(detail);
        }
    }
    Ok("no reason given".into())
}
