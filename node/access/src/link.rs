//! Signed, expiring links.
//!
//! A link is a listener URL with the query `expires=TIME&signature=HEX`. `TIME` is in Unix seconds. `HEX` is the
//! HMAC-SHA256 of the text `TIME:MOUNT`. The key of the HMAC is the cluster's link key as text, exactly as `radioctl`
//! prints it. The signature covers neither the host nor the scheme, so a link is valid at every node.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use ring::hmac;

/// The query parameter that holds the end of a link's validity, in Unix seconds.
pub const EXPIRES: &str = "expires";
/// The query parameter that holds a link's signature.
pub const SIGNATURE: &str = "signature";

/// Why a link is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The link was changed, or was made for another mount or with another key.
    #[error("the link's signature is wrong")]
    WrongSignature,
    /// The signature is right, but the link's time has passed.
    #[error("the link has expired")]
    Expired,
}

/// The cluster's link key, prepared for signing and verifying.
#[derive(Clone, Debug)]
pub struct LinkKey(hmac::Key);

impl LinkKey {
    /// Prepares the key from its text.
    #[must_use]
    pub fn new(key: &str) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()))
    }

    /// Returns the query of a link, without the `?`. `mount` is the path with its leading slash, not percent-encoded.
    #[must_use]
    pub fn sign(&self, mount: &str, expires_unix_s: u64) -> String {
        let signature = hmac::sign(&self.0, message(mount, expires_unix_s).as_bytes());
        format!("{EXPIRES}={expires_unix_s}&{SIGNATURE}={}", HEXLOWER.encode(signature.as_ref()))
    }

    /// Checks the values of a link's two query parameters.
    ///
    /// # Errors
    /// Fails if the signature does not match, or if the link expired at or before `now_unix_s`.
    pub fn verify(&self, mount: &str, expires: &str, signature: &str, now_unix_s: u64) -> Result<(), LinkError> {
        let expires_unix_s = expires.parse().map_err(|_| LinkError::WrongSignature)?;
        let signature = HEXLOWER_PERMISSIVE.decode(signature.as_bytes()).map_err(|_| LinkError::WrongSignature)?;
        hmac::verify(&self.0, message(mount, expires_unix_s).as_bytes(), &signature)
            .map_err(|_| LinkError::WrongSignature)?;
        if now_unix_s < expires_unix_s { Ok(()) } else { Err(LinkError::Expired) }
    }
}

fn message(mount: &str, expires_unix_s: u64) -> String {
    format!("{expires_unix_s}:{mount}")
}
