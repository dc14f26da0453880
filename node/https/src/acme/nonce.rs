//! A CA may refuse any nonce (RFC 8555 §6.5). The library tries three; an order has a dozen requests, and must not fail for one.

use instant_acme::Error;

/// How often a step is made.
pub(super) const TRIES: usize = 12;

/// Whether the CA said this (RFC 8555 §6.7).
pub(super) fn is_problem(error: &Error, name: &str) -> bool {
    let Error::Api(problem) = error else { return false };
    problem.r#type.as_deref().and_then(|kind| kind.strip_prefix("urn:ietf:params:acme:error:")) == Some(name)
}

/// Awaits a step, and again where its nonce was refused. A macro: the future of a closure that lends the order is not known to be `Send`.
macro_rules! insist {
    ($step:expr) => {{
        let mut tries = 1..super::nonce::TRIES;
        loop {
            match $step.await {
                Err(error) if super::nonce::is_problem(&error, "badNonce") && tries.next().is_some() => {}
                done => break done,
            }
        }
    }};
}
pub(super) use insist;
