//! Turns a listener's address into the keyed hash and the country that the history stores.
//!
//! The key is in the replicated store, so that all nodes compute the same hash. It is never written to the history's
//! files, because anyone with the key could reverse a hash by trying all IPv4 addresses.

use std::{net::IpAddr, sync::Arc};

use arc_swap::ArcSwapOption;
use autoradio_cluster::{
    raft::RaftError,
    trust::{self, TrustError},
};
use autoradio_icy::head::first_chars;
use autoradio_machine::{Command, Compare, CompareResult, CompareTarget, Op, PutRequest, RangeRequest, TxnRequest};
use autoradio_stream::logs::AGENT_CHARS_MAX;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use ring::hmac;

use crate::{Access, rules::Country};

/// The store key of the secret. The whole value is the HMAC key, so no version has to parse it.
const SECRET_KEY: &str = "autoradio/jobs/history/secret";

/// Why the secret could not be created.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The system's random number generator failed.
    #[error(transparent)]
    Random(#[from] TrustError),
    /// The cluster did not accept the write.
    #[error(transparent)]
    Store(#[from] RaftError),
}

/// Computes the anonymous facts about a listener.
pub struct Anonymizer {
    access: Access,
    key: ArcSwapOption<hmac::Key>,
}

impl Anonymizer {
    /// Creates an anonymizer that has no key until [`Self::load_secret`] finds one.
    #[must_use]
    pub fn new(access: Access) -> Self {
        Self { access, key: ArcSwapOption::empty() }
    }

    /// Reads the secret from this node's copy of the store. Returns whether the store has one.
    pub fn load_secret(&self) -> bool {
        let request = RangeRequest { key: SECRET_KEY.into(), ..RangeRequest::default() };
        let found = self.access.0.ctx.raft.read(|machine| machine.range(&request));
        let Some(secret) = found.ok().and_then(|found| found.kvs.into_iter().next()) else { return false };
        self.key.store(Some(Arc::new(hmac::Key::new(hmac::HMAC_SHA256, &secret.value))));
        true
    }

    /// Stores a random secret, unless another node has stored one first.
    ///
    /// # Errors
    /// The random number generator failed, or the cluster has no majority.
    pub async fn create_secret(&self) -> Result<(), SecretError> {
        // The audit log hides JSON fields that are named `secret`.
        let value = format!(r#"{{"version":1,"secret":"{}"}}"#, HEXLOWER.encode(&trust::random::<32>()?));
        let (key, range_end) = (Bytes::from(SECRET_KEY), Bytes::new());
        let put = PutRequest { key: key.clone(), value: value.into(), ..PutRequest::default() };
        let is_missing = Compare { key, range_end, result: CompareResult::Equal, target: CompareTarget::Create(0) };
        let txn = TxnRequest { compare: vec![is_missing], success: vec![Op::Put(put)], failure: vec![] };
        self.access.0.ctx.raft.propose(Command::Txn(txn)).await?;
        Ok(())
    }

    /// Whether a secret has been loaded.
    #[must_use]
    pub fn has_secret(&self) -> bool {
        self.key.load().is_some()
    }

    /// The listener's hash, or `None` if no secret has been loaded.
    #[must_use]
    pub fn hash(&self, ip: IpAddr, user_agent: &str) -> Option<u64> {
        self.key.load().as_deref().map(|key| listener_hash(key, ip, user_agent))
    }

    /// The address's country code, if the country database has one.
    #[must_use]
    pub fn country(&self, ip: IpAddr) -> Option<[u8; 2]> {
        match self.access.0.countries.of(ip) {
            Country::Code(code) => Some(code),
            Country::Unknown | Country::NoDatabase => None,
        }
    }
}

/// Returns 63 bits, because SQLite's integers are signed.
fn listener_hash(key: &hmac::Key, ip: IpAddr, user_agent: &str) -> u64 {
    // The ways of listening truncate the user agent at different lengths. This is the shortest of them.
    let text = format!("{} {}", ip.to_canonical(), first_chars(user_agent, AGENT_CHARS_MAX));
    hmac::sign(key, text.as_bytes()).as_ref().iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte)) >> 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(secret: &str, ip: &str, agent: &str) -> u64 {
        listener_hash(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), ip.parse().unwrap(), agent)
    }

    /// Stored hashes are compared with those of later versions. Python's `hmac` computed the expected value.
    #[test]
    fn hash_is_stable_and_depends_on_secret_address_and_agent() {
        let known = hash("k", "192.0.2.1", "VLC/3");
        assert_eq!(known, 92_444_400_184_853_143);
        assert_eq!(known, hash("k", "::ffff:192.0.2.1", "VLC/3"));
        for other in [hash("l", "192.0.2.1", "VLC/3"), hash("k", "192.0.2.2", "VLC/3"), hash("k", "192.0.2.1", "mpv")] {
            assert_ne!(known, other);
        }
    }
}
