//! Passwords that only the daemon and its child processes know. They are generated at each start.

use std::fmt;

use data_encoding::HEXLOWER;
use subtle::ConstantTimeEq;

/// A password. Its `Debug` output is redacted.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(String);

impl Password {
    /// Generates 128 random bits in hex, which needs no escaping in XML or other formats.
    ///
    /// # Errors
    /// The operating system's random number generator failed.
    pub fn random() -> Result<Self, getrandom::Error> {
        let mut bits = [0; 16];
        getrandom::fill(&mut bits)?;
        Ok(Self(HEXLOWER.encode(&bits)))
    }

    /// The password in plain text.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Whether `candidate` is this password. The comparison takes constant time for candidates of the same length.
    pub fn matches(&self, candidate: &str) -> bool {
        self.0.as_bytes().ct_eq(candidate.as_bytes()).into()
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(…)")
    }
}
