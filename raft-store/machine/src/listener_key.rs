//! Destroys what releases up to feature level 10 have stored about listeners' and sources' addresses (invariant 18).

use bytes::Bytes;

use crate::{
    Machine, Origin,
    origin::{ORIGINS_PREFIX, origin_key},
};

/// The store key of the secret with which those releases hash listeners.
pub const STORED_LISTENER_KEY: &str = "autoradio/jobs/history/secret";
/// It stays for good, so that a node that returns much later still cleans its disk.
const DESTROYED_KEY: &str = "autoradio/jobs/history/secret-destroyed";

impl Machine {
    /// The secret, until the upgrade has destroyed it. The whole value is the HMAC key.
    #[must_use]
    pub fn stored_listener_key(&self) -> Option<Bytes> {
        let stored = self.store.get(STORED_LISTENER_KEY.as_bytes()).filter(|_| self.level < crate::Level::ELEVENTH);
        stored.map(|pair| pair.value.clone())
    }

    /// Whether the upgrade has deleted a secret or addresses, of which a node's disk may still hold copies.
    #[must_use]
    pub fn had_listener_key(&self) -> bool {
        self.store.get(DESTROYED_KEY.as_bytes()).is_some()
    }

    /// Deletes the secret and the addresses in claims, and erases their earlier values from the store's history.
    pub(crate) fn destroy_listener_key(&mut self) {
        if self.store.get(STORED_LISTENER_KEY.as_bytes()).is_some() || !self.catalog.mounts.is_empty() {
            self.store.delete(&Bytes::from_static(STORED_LISTENER_KEY.as_bytes()));
            self.store.put(&Bytes::from_static(DESTROYED_KEY.as_bytes()), Bytes::from_static(b"{\"version\":1}"), 0);
        }
        for (mount, claim) in self.catalog.origins.clone() {
            let (key, origin) = (origin_key(&mount), claim.origin.without_client());
            if let Some(lease) = self.store.get(&key).map(|pair| pair.version.lease).filter(|_| origin != *claim.origin)
            {
                self.store.put(&key, Origin { epoch: Some(claim.epoch), ..origin }.to_json(), lease);
            }
        }
        self.store.erase_old_values(STORED_LISTENER_KEY);
        self.store.erase_old_values(ORIGINS_PREFIX);
    }
}
