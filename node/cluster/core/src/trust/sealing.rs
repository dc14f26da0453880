//! [`SealingKey`]: encrypts secrets in the store, which is copied into every log, snapshot and backup.

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
};

use super::{TrustError, random};

/// A key that is derived from a secret with a one-way function. The key for secrets in the store is derived from the CA
/// key, which every node of the cluster can obtain, but which is never included in a backup.
#[derive(Clone)]
pub struct SealingKey(pub(crate) [u8; 32]);

impl SealingKey {
    /// Derives a key from a random secret.
    #[must_use]
    pub fn derived_from(secret: &[u8]) -> Self {
        let mut key = [0; 32];
        key.copy_from_slice(
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), b"autoradio sealing key 1").as_ref(),
        );
        Self(key)
    }

    fn cipher(&self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &self.0).expect("AES-256 takes 32 bytes"))
    }

    /// Encrypts a secret to be stored under `name`. The output is a random nonce followed by the AES-256-GCM
    /// ciphertext.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn seal(&self, name: &str, mut secret: Vec<u8>) -> Result<Vec<u8>, TrustError> {
        let nonce = random::<NONCE_LEN>()?;
        let sealed =
            self.cipher().seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(name), &mut secret);
        sealed.map_err(|error| TrustError::Crypto { what: "sealing a secret", reason: error.to_string() })?;
        Ok([&nonce[..], &secret].concat())
    }

    /// Decrypts a secret. `None` if it was sealed with another key or name, or has been modified.
    #[must_use]
    pub fn open(&self, name: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk()?;
        let mut rest = rest.to_vec();
        Some(
            self.cipher()
                .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(name), &mut rest)
                .ok()?
                .to_vec(),
        )
    }
}

#[cfg(test)]
mod tests {
    use crate::trust::Authority;

    #[test]
    fn opening_needs_the_same_ca_and_name() {
        let ca = Authority::create(7).unwrap();
        let sealed = ca.sealing_key().seal("a", b"secret".to_vec()).unwrap();
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        let same = Authority::from_key(7, &ca.key_pem(), ca.certificate().clone()).unwrap().sealing_key();
        assert_eq!(same.open("a", &sealed).unwrap(), b"secret");
        assert_eq!([same.open("b", &sealed), same.open("a", &sealed[1..]), same.open("a", b"")], [None, None, None]);
        assert_eq!(Authority::create(7).unwrap().sealing_key().open("a", &sealed), None);
    }
}
