//! Orders a certificate. The nodes answer the CA's challenges, in the cluster's own zone or over HTTP.

use std::time::Duration;

use autoradio_cluster::trust::CertificateRequest;
use autoradio_machine::{ACME_CHALLENGE_KEY, ACME_HTTP_CHALLENGE_KEY};
use autoradio_runtime::backoff::Backoff;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeStatus, ChallengeType, Error as AcmeError, NewOrder,
    Order, OrderStatus, RetryPolicy,
};

use super::{
    account::account,
    config::AcmeConfig,
    http::Client,
    nonce::{insist, is_problem},
    propagation,
    subject::Subject,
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
const NOT_OFFERED: AcmeError = AcmeError::Str("the CA did not offer the challenge that the cluster can answer");

/// Creates an order and publishes its challenges. Nothing up to here counts as a failed validation.
pub(super) async fn prepare(
    ctx: &Context,
    secrets: &Secrets<'_>,
    client: &Client,
    config: &AcmeConfig,
    subject: &Subject,
    replaces: Option<CertificateIdentifier<'static>>,
) -> Result<Order, Error> {
    let order = match account(secrets, client, config).await {
        Ok(account) => create(&account, subject, replaces).await.map_err(Error::from),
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
    let values = insist!(challenges(&mut order, subject))?;
    if subject.challenge() == ChallengeType::Http01 {
        // A node that does not have the value yet catches up when the CA asks it.
        store::put(&ctx.raft, ACME_HTTP_CHALLENGE_KEY, values.join("\n")).await?;
    } else if !values.is_empty() {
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
    subject: &Subject,
    replaces: Option<CertificateIdentifier<'static>>,
) -> Result<Order, AcmeError> {
    let names = subject.identifiers();
    let profile = subject.profile().filter(|wanted| account.profiles().any(|offered| offered.name == *wanted));
    let new_order = || profile.into_iter().fold(NewOrder::new(&names), NewOrder::profile);
    if let Some(replaces) = replaces {
        let replacement = new_order().replaces(replaces);
        match insist!(account.new_order(&replacement)) {
            // The CA rejects the field if an interrupted order has used it, or if the account has changed.
            Err(error) if !is_problem(&error, "rateLimited") => {
                let error = Error::from(error).summary();
                tracing::info!(error, "the CA did not accept the order as a replacement; placing a plain order");
            }
            result => return result,
        }
    }
    let plain = new_order();
    insist!(account.new_order(&plain))
}

/// Has the CA validate a prepared order, and downloads the certificate.
pub(super) async fn complete(
    mut order: Order,
    config: &AcmeConfig,
    subject: &Subject,
) -> Result<StoredCertificate, Error> {
    mark_ready(&mut order, subject).await?;
    let status = insist!(order.poll_ready(&POLLING));
    if order.state().status == OrderStatus::Invalid {
        let detail = insist!(failure_detail(&mut order))?;
        return Err(match subject {
            Subject::Zone(_) => Error::ValidationFailed(detail),
            Subject::Names(_) | Subject::Addresses(_) => Error::HttpValidationFailed(detail),
        });
    }
    status?;
    let CertificateRequest { request, key_pem } = CertificateRequest::new(subject.names())?;
    insist!(order.finalize_csr(&request))?;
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

/// Returns the values to publish. Names that the CA has already validated need none.
async fn challenges(order: &mut Order, subject: &Subject) -> Result<Vec<String>, AcmeError> {
    let (mut all, mut values) = (order.authorizations(), Vec::new());
    while let Some(mut authorization) = all.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending {
            let key = authorization.challenge(subject.challenge()).ok_or(NOT_OFFERED)?.key_authorization();
            values.push(if matches!(subject, Subject::Zone(_)) { key.dns_value() } else { key.as_str().to_owned() });
        }
    }
    Ok(values)
}

/// Notifies the CA that the challenges are ready for validation.
async fn mark_ready(order: &mut Order, subject: &Subject) -> Result<(), AcmeError> {
    let mut all = order.authorizations();
    while let Some(mut authorization) = all.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending {
            let mut challenge = authorization.challenge(subject.challenge()).ok_or(NOT_OFFERED)?;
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
