//! The cluster's ACME settings.

use autoradio_placement::settings::KeyPair;
use data_encoding::BASE64URL_NOPAD;
use instant_acme::ExternalAccountKey;
use sha2::{Digest, Sha256};

use crate::{context::Context, error::Error};

/// The settings that an order uses.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct AcmeConfig {
    pub(super) domain: String,
    pub(super) email: String,
    pub(super) directory: String,
    /// The external account binding's key id and HMAC key.
    eab: Option<KeyPair>,
}

impl AcmeConfig {
    /// Returns the settings if this node must renew the certificate: it is the leader, and `acme-email` is set.
    pub(super) fn active(ctx: &Context) -> Option<Self> {
        let view = ctx.view.now();
        let settings = &view.settings;
        // A new cluster's founder publishes its addresses moments after it has become the leader.
        let has_addresses = view.catalog.members.get(&view.me).is_some_and(|member| member.started());
        (ctx.raft.is_leader() && has_addresses && !settings.acme_email.is_empty()).then(|| Self {
            domain: settings.domain.clone(),
            email: settings.acme_email.clone(),
            directory: settings.acme_directory.clone(),
            eab: settings.acme_eab.clone(),
        })
    }

    /// Identifies the domain and the CA in the stored state.
    pub(super) fn target_hash(&self) -> String {
        hash(&self.domain, &self.directory)
    }

    /// Identifies the account's settings in the stored state.
    pub(super) fn account_hash(&self) -> String {
        hash(&self.email, &self.eab.as_ref().map(|eab| format!("{}:{}", eab.id, eab.secret)).unwrap_or_default())
    }

    /// The key id of the external account binding; empty for none.
    pub(super) fn eab_key_id(&self) -> &str {
        self.eab.as_ref().map_or("", |eab| eab.id.as_str())
    }

    /// The key that binds a new ACME account to a customer account at the CA (RFC 8555 §7.3.4).
    pub(super) fn external_account(&self) -> Result<Option<ExternalAccountKey>, Error> {
        let Some(eab) = &self.eab else { return Ok(None) };
        Ok(Some(ExternalAccountKey::new(eab.id.clone(), &decode_key(&eab.secret).ok_or(Error::InvalidEab)?)))
    }
}

/// Decodes an HMAC key. RFC 8555 recommends base64url, but some CAs add padding or use the standard alphabet.
fn decode_key(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
    BASE64URL_NOPAD.decode(text.as_bytes()).ok().filter(|key| !key.is_empty())
}

fn hash(first: &str, second: &str) -> String {
    BASE64URL_NOPAD.encode(&Sha256::digest(format!("{first}\n{second}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hmac_key_is_accepted_in_both_base64_alphabets() {
        for text in ["-_8", "+/8", "-_8=", "+/8="] {
            assert_eq!(decode_key(text), Some(vec![0xfb, 0xff]), "{text}");
        }
        for text in ["", "=", "a", "a b"] {
            assert_eq!(decode_key(text), None, "{text}");
        }
    }
}
