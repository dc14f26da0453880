//! Signed, expiring links.
//!
//! A link is a listener URL with the query `expires=TIME&signature=HEX`. `TIME` is in Unix seconds. `HEX` is the
//! HMAC-SHA256 of the text `TIME:MOUNT`. The key of the HMAC is the cluster's link key as text, exactly as `radioctl`
//! prints it. The signature covers neither the host nor the scheme, so a link is valid at every node.
//!
//! A link that a node makes also signs the ids of the mounts that its maker may open: see [`subject`]. A user's link has
//! 16 further digits after the signature. They name its maker, and are signed too.

use autoradio_machine::{MountName, UniqueId};
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use ring::hmac;

/// The query parameter that holds the end of a link's validity, in Unix seconds.
pub const EXPIRES: &str = "expires";
/// The query parameter that holds a link's signature.
pub const SIGNATURE: &str = "signature";

const SIGNATURE_DIGITS: usize = 64;

/// Why a link is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The link was changed, or was made for another mount or with another key.
    #[error("the link's signature is wrong")]
    WrongSignature,
    /// The signature is valid, but the link has expired.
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

/// The text that stands for a mount in a signature.
///
/// Without `ids`, the link opens any mount of this name, and all its sources. Otherwise it opens only the mounts with
/// these ids: the mount itself, followed by its nearest sources.
#[must_use]
pub fn subject(mount: &MountName, ids: &[UniqueId]) -> String {
    ids.iter().filter(|id| !id.is_none()).fold(mount.to_string(), |text, id| format!("{text} {id}"))
}

/// The text that stands for a mount and the link's maker in a signature.
#[must_use]
pub fn with_maker(subject: String, maker: Option<UniqueId>) -> String {
    maker.map_or(subject.clone(), |maker| format!("{subject} by {maker}"))
}

/// Splits the parameter `signature` into the HMAC and the maker.
pub(crate) fn split_maker(signature: &str) -> (&str, Option<UniqueId>) {
    match signature.split_at_checked(SIGNATURE_DIGITS).map(|(own, maker)| (own, maker.parse())) {
        Some((own, Ok(maker))) => (own, Some(maker)),
        _ => (signature, None),
    }
}

fn message(mount: &str, expires_unix_s: u64) -> String {
    format!("{expires_unix_s}:{mount}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The signature comes from `printf %s 1800000000:/café.mp3 | openssl dgst -sha256 -hmac secret`.
    #[test]
    fn link_is_valid_only_unchanged_and_before_it_expires() {
        let (key, signature) =
            (LinkKey::new("secret"), "7c0a28d2c1e5ccd7af0468679be8c929c707fbb5697c6f7190a3fa0322965ee5");
        assert_eq!(key.sign("/café.mp3", 1_800_000_000), format!("expires=1800000000&signature={signature}"));
        let verify = |mount, expires, signature, now| key.verify(mount, expires, signature, now);
        let upper = signature.to_uppercase();
        assert_eq!(verify("/café.mp3", "1800000000", upper.as_str(), 1_799_999_999), Ok(()));
        assert_eq!(verify("/café.mp3", "1800000000", signature, 1_800_000_000), Err(LinkError::Expired));
        for (mount, expires, signature) in [
            ("/cafe.mp3", "1800000000", signature),
            ("/café.mp3", "1800000001", signature),
            ("/café.mp3", "", signature),
            ("/café.mp3", "1800000000", &signature[..32]),
            ("/café.mp3", "1800000000", ""),
        ] {
            assert_eq!(verify(mount, expires, signature, 0), Err(LinkError::WrongSignature), "{mount} {expires}");
        }
    }
}
