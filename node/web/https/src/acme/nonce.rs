//! Retries after `badNonce`. A CA may reject any nonce (RFC 8555 §6.5). instant-acme makes only three attempts, which
//! is too few for an order of a dozen requests.

use instant_acme::Error;

/// Maximum attempts per step.
pub(super) const TRIES: usize = 12;

/// Whether the error is the ACME problem type `name` (RFC 8555 §6.7).
pub(super) fn is_problem(error: &Error, name: &str) -> bool {
    let Error::Api(problem) = error else { return false };
    problem.r#type.as_deref().and_then(|kind| kind.strip_prefix("urn:ietf:params:acme:error:")) == Some(name)
}

/// Awaits a step, and retries it if the CA rejects the nonce. This is a macro because a closure would borrow the ACME
/// order, and the compiler could not prove that the closure's future is `Send`.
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
