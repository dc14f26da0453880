//! Authentication between nodes: the cluster's own CA, node certificates and join tokens.
//! This module provides the TLS configurations; `peer` opens the connections.

mod ca;
mod cluster_time;
mod credentials;
mod error;
mod files;
mod keyring;
mod keys;
mod name;
mod proof;
mod sealing;
mod secret;
mod self_signed;
mod token;
mod validity;
mod verify;

pub use ca::{Authority, CERTIFICATE_LIFETIME, IssuedCertificate};
pub use cluster_time::{ClusterTime, ClusterTimeUnknown};
pub use credentials::Credentials;
pub use error::TrustError;
pub use keyring::{Keyring, TlsMode};
pub use keys::{CertificateRequest, generate_key};
pub use name::PeerName;
pub use proof::{EXPORTER_BYTES, EXPORTER_LABEL, JoinClaim, KeyProof, check_join, check_key, key_hash, sign_key};
pub use sealing::SealingKey;
pub use secret::{SecretError, read_token};
pub use self_signed::self_signed_certificate;
pub use token::{JoinToken, TokenError};
pub use validity::Validity;
pub use verify::{JoinVerifier, VerifyError, explain, verify_error};

use std::time::{SystemTime, UNIX_EPOCH};

/// This machine's wall clock, in milliseconds since 1970. Use it for times that people compare with their own clocks.
#[must_use]
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Random bytes from the system.
///
/// # Errors
/// [`TrustError::Random`].
pub fn random<const N: usize>() -> Result<[u8; N], TrustError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| TrustError::Random(error.to_string()))?;
    Ok(bytes)
}
