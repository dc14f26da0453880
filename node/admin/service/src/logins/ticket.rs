//! Tickets, with which a browser takes its session to another node. No IO.
//!
//! A cookie belongs to one host name, and scripts cannot read it. A ticket holds the session's secret and an expiry
//! time, encrypted under a key in the session's record. Any node can open it without a write, and it becomes useless
//! when the session ends.

use std::time::Duration;

use autoradio_cluster::trust::SealingKey;
use autoradio_machine::login::{SecretHash, TicketKey};
use data_encoding::BASE64URL_NOPAD;
use tonic::Status;

use super::{
    end_ms,
    secret::{Secret, SecretKind},
};

/// How long a ticket is valid. It is short because, unlike the cookie, a ticket is visible to scripts.
pub const TICKET_LIFETIME: Duration = Duration::from_secs(10 * 60);

const PREFIX: &str = "ark_";
/// Maximum length of a ticket. Real tickets have 165 characters.
const TICKET_BYTES_MAX: usize = 256;

/// A ticket that has not been opened yet. Its text is `ark_HASH_SEALED`, where `HASH` identifies the session.
#[derive(Debug)]
pub(super) struct Ticket {
    pub(super) session: SecretHash,
    sealed: Vec<u8>,
}

fn sealing_key(key: &TicketKey) -> SealingKey {
    SealingKey::derived_from(key.0.as_bytes())
}

impl Ticket {
    /// Returns the text of a new ticket.
    pub(super) fn issue(secret: &Secret, key: &TicketKey, now_ms: u64) -> Result<String, Status> {
        let content = [&end_ms(now_ms, TICKET_LIFETIME).to_be_bytes()[..], secret.as_str().as_bytes()].concat();
        let session = secret.hash();
        let sealed = sealing_key(key).seal(session.as_str(), content);
        let sealed = sealed.map_err(|error| Status::internal(format!("cannot create a ticket: {error}")))?;
        Ok(format!("{PREFIX}{}_{}", session.as_str(), BASE64URL_NOPAD.encode(&sealed)))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let (session, sealed) =
            text.strip_prefix(PREFIX).filter(|_| text.len() <= TICKET_BYTES_MAX)?.split_once('_')?;
        Some(Self { session: SecretHash::parse(session)?, sealed: BASE64URL_NOPAD.decode(sealed.as_bytes()).ok()? })
    }

    /// Returns the session's secret, or `None` if the ticket has expired or was not sealed under `key`.
    pub(super) fn open(&self, key: &TicketKey, now_ms: u64) -> Option<Secret> {
        let content = sealing_key(key).open(self.session.as_str(), &self.sealed)?;
        let (expires_ms, secret) = content.split_first_chunk::<8>()?;
        let secret = Secret::parse(SecretKind::Session, std::str::from_utf8(secret).ok()?)?;
        // The key is in the store, so a reader of a backup can seal anything. Only the secret proves the login.
        (now_ms < u64::from_be_bytes(*expires_ms) && secret.hash() == self.session).then_some(secret)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> TicketKey {
        TicketKey(text.into())
    }

    #[test]
    fn ticket_opens_with_its_key_until_it_expires() {
        let secret = Secret::generate(SecretKind::Session).unwrap();
        let text = Ticket::issue(&secret, &key("a"), 1_000).unwrap();
        assert!(!text.contains(secret.as_str()));
        let ticket = Ticket::parse(&text).unwrap();
        assert_eq!(ticket.open(&key("a"), 600_999), Some(secret));
        assert_eq!(ticket.open(&key("a"), 601_000), None);
        assert_eq!(ticket.open(&key("b"), 1_000), None);
    }

    #[test]
    fn stored_key_is_not_enough_to_make_a_ticket() {
        let (session, guess) = (SecretHash::of("unknown"), Secret::generate(SecretKind::Session).unwrap());
        let content = [&u64::MAX.to_be_bytes()[..], guess.as_str().as_bytes()].concat();
        let sealed = sealing_key(&key("a")).seal(session.as_str(), content).unwrap();
        assert_eq!(Ticket { session, sealed }.open(&key("a"), 0), None);
    }

    #[test]
    fn malformed_tickets_are_rejected() {
        let hash = SecretHash::of("a");
        let too_long = format!("ark_{}_{}", hash.as_str(), "A".repeat(400));
        for text in ["", "ark_", "ark_é_é", &format!("ark_{}_!", hash.as_str()), &too_long] {
            assert!(Ticket::parse(text).is_none(), "{text}");
        }
    }
}
