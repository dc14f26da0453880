//! Derives keys from the cluster's link secret, and encrypts listener logins with one of these keys.
//!
//! Most players drop Basic authentication when a redirect or a playlist leads to another host. The URLs in redirects
//! and playlists therefore carry the login in encrypted form. The node that receives such a URL verifies the login
//! again.

use autoradio_icy::head::basic_authorization;
use data_encoding::BASE64URL_NOPAD;
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
};

use crate::link::LinkKey;

/// A listener's username and password.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

impl Login {
    /// The value of an `Authorization` header with this login.
    pub(crate) fn authorization(&self) -> String {
        basic_authorization(&self.user, &self.password)
    }
}

/// The keys derived from the secret that signs listener links.
pub(crate) struct Keys {
    pub(crate) secret: autoradio_machine::LinkKey,
    pub(crate) link: LinkKey,
    /// Identifies the secret without revealing it.
    pub(crate) id: u64,
    cipher: LessSafeKey,
    nonces: hmac::Key,
}

impl Keys {
    pub(crate) fn new(secret: autoradio_machine::LinkKey) -> Self {
        // Each key is the HMAC of a label. A link's signature never equals such a key, because a link's signed text
        // starts with a digit and the labels do not.
        let root = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let [id, cipher, nonces] =
            ["id", "login cipher", "login nonces"].map(|name| hmac::sign(&root, name.as_bytes()));
        let cipher = UnboundKey::new(&CHACHA20_POLY1305, cipher.as_ref()).expect("SHA-256 yields a key of 32 bytes");
        Self {
            link: LinkKey::new(secret.as_str()),
            id: u64::from_be_bytes(prefix(&id)),
            cipher: LessSafeKey::new(cipher),
            nonces: hmac::Key::new(hmac::HMAC_SHA256, nonces.as_ref()),
            secret,
        }
    }

    /// Encrypts a login for use in a URL. The nonce derives from the login, so equal logins give equal URLs. HLS
    /// players expect a segment to have the same URL in every playlist.
    pub(crate) fn encrypt_login(&self, login: &Login) -> String {
        let mut bytes = format!("{}:{}", login.user, login.password).into_bytes();
        let nonce: [u8; NONCE_LEN] = prefix(&hmac::sign(&self.nonces, &bytes));
        let sealed =
            self.cipher.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes);
        sealed.expect("a login is far shorter than the cipher's limit");
        BASE64URL_NOPAD.encode(&[&nonce[..], &bytes].concat())
    }

    /// Returns `None` if the text was changed, or was encrypted under another secret.
    pub(crate) fn decrypt_login(&self, text: &str) -> Option<Login> {
        let mut bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        let plain = self.cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;
        let (user, password) = std::str::from_utf8(plain).ok()?.split_once(':')?;
        Some(Login { user: user.to_owned(), password: password.to_owned() })
    }
}

fn prefix<const N: usize>(tag: &hmac::Tag) -> [u8; N] {
    *tag.as_ref().first_chunk().expect("SHA-256 yields 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_is_decrypted_only_unchanged_and_with_the_same_secret() {
        let [keys, other] = ["a", "b"].map(|it| Keys::new(autoradio_machine::LinkKey::parse(&it.repeat(32)).unwrap()));
        let login = Login { user: "anna".into(), password: "pä:ss".into() };
        let text = keys.encrypt_login(&login);
        assert!(keys.decrypt_login(&text) == Some(login.clone()) && text == keys.encrypt_login(&login));
        assert!(other.decrypt_login(&text).is_none() && keys.id != other.id);
        for changed in [&text[4..], &text[..16], "", "%"] {
            assert!(keys.decrypt_login(changed).is_none(), "{changed}");
        }
    }
}
