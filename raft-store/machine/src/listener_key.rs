//! Destroys what releases up to feature level 10 have stored about listeners' and sources' addresses (invariant 18).

use bytes::Bytes;

use crate::{Machine, origin::ORIGINS_PREFIX};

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

    /// Whether the upgrade has deleted a secret, of which a node's disk may still hold copies.
    #[must_use]
    pub fn had_listener_key(&self) -> bool {
        self.store.get(DESTROYED_KEY.as_bytes()).is_some()
    }

    /// Deletes the secret, and erases it and the earlier claims from the store's history.
    pub(crate) fn destroy_listener_key(&mut self) {
        if self.store.get(STORED_LISTENER_KEY.as_bytes()).is_some() {
            self.store.delete(&Bytes::from_static(STORED_LISTENER_KEY.as_bytes()));
            self.store.put(&Bytes::from_static(DESTROYED_KEY.as_bytes()), Bytes::from_static(b"{\"version\":1}"), 0);
        }
        self.store.erase_old_values(STORED_LISTENER_KEY);
        self.store.erase_old_values(ORIGINS_PREFIX);
    }
}
