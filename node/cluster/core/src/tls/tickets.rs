//! Session tickets (RFC 8446 §4.6.1) that every node can decrypt, so that a session can resume on another node.
//!
//! Ticket keys are derived from the current hour and the certificate's private key. Nodes therefore agree on them
//! without communicating, and they change with the certificate.
//! Only TLS 1.3 sessions get tickets. A resumed TLS 1.3 session has fresh keys, so a later leak of the certificate's
//! key does not expose recorded traffic.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce},
    hkdf::Prk,
    rand::{SystemRandom, generate},
};
use rustls::{ProtocolVersion, server::ProducesTickets};

use super::PublicCertificate;

/// How often the ticket key changes. A key encrypts tickets for one period and still decrypts them during the next.
const PERIOD: Duration = Duration::from_secs(3_600);

/// Encrypts and decrypts tickets with keys derived from the current public certificate.
#[derive(Debug)]
pub(super) struct Ticketer(pub(super) PublicCertificate);

fn period_now() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() / PERIOD.as_secs()
}

/// Whether an encoded session uses TLS 1.3. rustls exposes the version only in this encoding, after an optional server
/// name. If the encoding changes, no tickets are issued and a test fails.
fn is_tls_13(session: &[u8]) -> bool {
    let after_name = match session {
        [0, rest @ ..] => Some(rest),
        [1, len, rest @ ..] => rest.get(usize::from(*len)..),
        _ => None,
    };
    after_name.is_some_and(|rest| rest.starts_with(&ProtocolVersion::TLSv1_3.to_array()))
}

fn key(secret: &Prk, period: u64) -> Option<LessSafeKey> {
    Some(LessSafeKey::new(secret.expand(&[&period.to_be_bytes()], &AES_256_GCM).ok()?.into()))
}

impl Ticketer {
    fn secret(&self) -> Option<Arc<Prk>> {
        Some(self.0.get()?.ticket_secret)
    }

    fn seal(&self, period: u64, plain: &[u8]) -> Option<Vec<u8>> {
        let (secret, nonce) = (self.secret()?, generate::<[u8; NONCE_LEN]>(&SystemRandom::new()).ok()?.expose());
        let mut sealed = plain.to_vec();
        key(&secret, period)?
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed)
            .ok()?;
        Some([&nonce[..], &sealed].concat())
    }

    /// Decrypts a ticket. Also tries the next period's key, because the issuing node's clock may be slightly ahead.
    fn open(&self, period: u64, ticket: &[u8]) -> Option<Vec<u8>> {
        let (secret, (nonce, sealed)) = (self.secret()?, ticket.split_first_chunk()?);
        [period, period.saturating_sub(1), period + 1].into_iter().find_map(|period| {
            let (key, mut sealed) = (key(&secret, period)?, sealed.to_vec());
            Some(key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut sealed).ok()?.to_vec())
        })
    }
}

impl ProducesTickets for Ticketer {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        PERIOD.as_secs() as u32
    }

    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        is_tls_13(plain).then(|| self.seal(period_now(), plain))?
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        self.open(period_now(), ticket)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::tls::CertificateBundle;

    #[test]
    fn ticket_opens_with_the_same_certificate_until_the_key_rotates_twice() {
        let [one, other] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["radio.test".into()]).unwrap());
        let [here, there, elsewhere] = [&one, &one, &other].map(|made| {
            let (chain, key, from) = (made.cert.pem(), made.signing_key.serialize_pem(), Path::new(""));
            let public = PublicCertificate::default();
            public.set(CertificateBundle::from_pem((chain.as_bytes(), from), (key.as_bytes(), from)).unwrap());
            Ticketer(public)
        });
        let ticket = here.seal(7, b"session").unwrap();
        assert_eq!([6, 7, 8, 9].map(|period| there.open(period, &ticket).is_some()), [true, true, true, false]);
        assert_eq!(elsewhere.open(7, &ticket), None);
    }
}
