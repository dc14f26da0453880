//! The secrets of sessions, links, invitations and API tokens.

use std::fmt;

use autoradio_cluster::password;
use autoradio_machine::login::SecretHash;
use tonic::Status;

/// The number of random characters in a secret. They give 182 bits.
const RANDOM_LENGTH: usize = 32;

/// The purpose of a secret. Each kind has its own prefix, so that people and secret scanners can recognize it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretKind {
    Session,
    Link,
    ApiToken,
    Invitation,
}

impl SecretKind {
    fn prefix(self) -> &'static str {
        match self {
            Self::Session => "ars_",
            Self::Link => "arl_",
            Self::ApiToken => "art_",
            Self::Invitation => "ari_",
        }
    }
}

/// A well-formed secret. Its `Debug` output hides it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Secret(String);

impl Secret {
    pub(super) fn generate(kind: SecretKind) -> Result<Self, Status> {
        Ok(Self(format!("{}{}", kind.prefix(), random_text()?)))
    }

    /// Returns `None` if the text cannot be a secret of this kind.
    pub(super) fn parse(kind: SecretKind, text: &str) -> Option<Self> {
        let random = text.strip_prefix(kind.prefix())?;
        let is_well_formed = random.len() == RANDOM_LENGTH && random.bytes().all(|byte| byte.is_ascii_alphanumeric());
        is_well_formed.then(|| Self(text.to_owned()))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn hash(&self) -> SecretHash {
        SecretHash::of(&self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(hidden)")
    }
}

/// Generates a random text that is as strong as a secret.
pub(super) fn random_text() -> Result<String, Status> {
    password::random(RANDOM_LENGTH).map_err(|reason| Status::internal(format!("cannot generate a secret: {reason}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_parses_only_as_its_own_kind() {
        let secret = Secret::generate(SecretKind::Link).unwrap();
        assert_eq!(Secret::parse(SecretKind::Link, secret.as_str()).as_ref(), Some(&secret));
        assert_eq!(Secret::parse(SecretKind::Session, secret.as_str()), None);
        assert_eq!(Secret::parse(SecretKind::Link, &format!("{}x", secret.as_str())), None);
        assert!(!format!("{secret:?}").contains(secret.as_str()));
    }
}
