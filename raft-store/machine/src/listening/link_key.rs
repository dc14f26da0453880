//! The secret with which links to private mounts are signed.

use std::{fmt, ops::RangeInclusive, sync::Arc};

use autoradio_text::{InvalidValue, invalid};

/// The store key of the secret. Its value is the secret as text. Only owners can read it.
pub const LINK_KEY: &str = "autoradio/cluster/link-key";

/// The valid lengths of a secret. A shorter secret could be brute-forced from a signed link.
const SECRET_BYTES: RangeInclusive<usize> = 32..=256;

/// The secret that signs links. Its `Debug` output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct LinkKey(Arc<str>);

impl LinkKey {
    /// Checks a secret.
    ///
    /// # Errors
    /// The secret has the wrong length, or is not printable ASCII without spaces.
    pub fn parse(secret: &str) -> Result<Self, InvalidValue> {
        if !SECRET_BYTES.contains(&secret.len()) || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
            let (min, max) = SECRET_BYTES.into_inner();
            return Err(invalid!("the link secret must be {min} to {max} printable ASCII characters without spaces"));
        }
        Ok(Self(secret.into()))
    }

    pub(crate) fn from_value(value: &[u8]) -> Result<Self, InvalidValue> {
        Self::parse(&String::from_utf8_lossy(value))
    }

    /// The secret as text, in the form that a station's website uses to sign links.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The signing key, which is the secret's text as bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Debug for LinkKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LinkKey(hidden)")
    }
}
