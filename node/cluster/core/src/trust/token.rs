//! [`JoinToken`]: a single-use secret that admits one node to a cluster.

use autoradio_machine::TokenId;
use data_encoding::{BASE32_NOPAD, Encoding};
use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};

use super::{
    JoinClaim, TrustError, ca,
    proof::{self, SECRET_BYTES},
    random,
};

/// Identifies a join token and its format version.
pub(super) const PREFIX: &str = "arj1";

/// Length of the truncated CA hash. Finding another CA that matches these 128 bits is as hard as guessing the secret.
pub(super) const CA_HASH_BYTES: usize = 16;

const ID_BYTES: usize = 8;
const CHECKSUM_BYTES: usize = 4;
const BODY_BYTES: usize = CA_HASH_BYTES + ID_BYTES + SECRET_BYTES;

/// The text encoding of tokens. Base32 is case-insensitive and has few confusable characters, so a token can be typed.
/// A double click selects the whole token.
const ENCODING: Encoding = BASE32_NOPAD;

/// A join token: the hash of the CA's public key, an id and a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken {
    ca_hash: [u8; CA_HASH_BYTES],
    id: TokenId,
    secret: [u8; SECRET_BYTES],
}

/// Why a string is not a valid join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The string lacks the token prefix.
    #[error("this is not a join token: tokens begin with {PREFIX}; create one on a member: radioctl token create")]
    NotAToken,
    /// A character is missing, extra or wrong.
    #[error(
        "the join token is mistyped or cut off: its checksum does not match; copy it exactly as radioctl printed it"
    )]
    Mistyped,
}

impl std::fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omit the secret.
        write!(f, "JoinToken({:016x})", self.id)
    }
}

impl JoinToken {
    /// Generates a token for the cluster that has this CA.
    ///
    /// # Errors
    /// Fails if the random number generator fails or the certificate is malformed.
    pub fn create(ca: &CertificateDer<'_>) -> Result<Self, TrustError> {
        let hash = ca::spki_hash(ca)?;
        let ca_hash = *hash.first_chunk().expect("a SHA-256 is longer");
        Ok(Self { ca_hash, id: u64::from_be_bytes(random()?), secret: random()? })
    }

    /// The token's id, which is not secret.
    #[must_use]
    pub fn id(&self) -> TokenId {
        self.id
    }

    /// The truncated hash that pins the cluster's CA.
    #[must_use]
    pub fn ca_hash(&self) -> [u8; CA_HASH_BYTES] {
        self.ca_hash
    }

    /// The token's public key, which the cluster stores.
    #[must_use]
    pub fn verify_key(&self) -> [u8; 32] {
        proof::verify_key(&self.secret)
    }

    /// Signs `claim` to prove that this node holds the token. The signature is valid for one connection only.
    #[must_use]
    pub fn sign(&self, claim: &JoinClaim<'_>) -> Vec<u8> {
        proof::sign(&self.secret, claim)
    }

    /// The token as text. It contains the secret: show it only to the user who requested it, and never log it.
    #[must_use]
    pub fn reveal(&self) -> String {
        let body = [&self.ca_hash[..], &self.id.to_be_bytes(), &self.secret].concat();
        let word = ENCODING.encode(&[&body[..], &checksum(&body)].concat());
        PREFIX.to_owned() + &word.to_lowercase()
    }
}

impl std::str::FromStr for JoinToken {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        let word = text.trim().to_ascii_lowercase();
        let letters = word.strip_prefix(PREFIX).ok_or(TokenError::NotAToken)?.to_ascii_uppercase();
        let bytes = ENCODING.decode(letters.as_bytes()).map_err(|_| TokenError::Mistyped)?;
        let (body, sum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(TokenError::Mistyped)?;
        if body.len() != BODY_BYTES || checksum(body) != *sum {
            return Err(TokenError::Mistyped);
        }
        let (ca_hash, rest) = body.split_first_chunk().expect("the length was checked");
        let (id, rest) = rest.split_first_chunk().expect("the length was checked");
        let secret = *rest.first_chunk().expect("the length was checked");
        Ok(Self { ca_hash: *ca_hash, id: u64::from_be_bytes(*id), secret })
    }
}

fn checksum(body: &[u8]) -> [u8; CHECKSUM_BYTES] {
    *Sha256::digest(body).first_chunk().expect("a SHA-256 is longer")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::Authority;

    fn token() -> JoinToken {
        JoinToken::create(Authority::create(1).unwrap().certificate()).unwrap()
    }

    #[test]
    fn token_is_one_word_and_round_trips() {
        let token = token();
        let word = token.reveal();
        assert!(word.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit()), "{word}");
        assert_eq!(word.len(), 75);
        assert_eq!(word.parse(), Ok(token.clone()));
        assert_eq!(format!(" {}\n", word.to_uppercase()).parse(), Ok(token.clone()), "case and whitespace are ignored");
        assert_ne!(token, self::token());
        assert!(!format!("{token:?}").contains(&word[40..60]), "the secret is not shown");
    }

    #[test]
    fn every_typo_is_detected() {
        let word = token().reveal();
        for at in 4..word.len() {
            let mut typo = word.clone().into_bytes();
            typo[at] = if typo[at] == b'a' { b'b' } else { b'a' };
            assert_eq!(String::from_utf8(typo).unwrap().parse::<JoinToken>(), Err(TokenError::Mistyped), "{at}");
            assert_eq!(word[..at].parse::<JoinToken>(), Err(TokenError::Mistyped), "{at}");
        }
        assert_eq!("hunter2".parse::<JoinToken>(), Err(TokenError::NotAToken));
        assert_eq!("".parse::<JoinToken>(), Err(TokenError::NotAToken));
    }
}
