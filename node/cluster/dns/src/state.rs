//! The DNS server's status text, which the node reports in `Load.dns`.

use std::{
    borrow::Cow,
    sync::{Arc, Mutex},
};

use autoradio_placement::status::health::DNS_IDLE;

/// The DNS server's status text. Clones share the same value.
#[derive(Clone, Debug)]
pub struct DnsState(Arc<Mutex<Cow<'static, str>>>);

impl Default for DnsState {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(DNS_IDLE.into())))
    }
}

impl DnsState {
    /// Returns the current text.
    #[must_use]
    pub fn get(&self) -> Cow<'static, str> {
        self.0.lock().expect("no thread panics while holding this lock").clone()
    }

    /// Replaces the text, and returns whether it changed.
    pub(super) fn set(&self, text: Cow<'static, str>) -> bool {
        let before = std::mem::replace(&mut *self.0.lock().expect("no thread panics while holding this lock"), text);
        before != self.get()
    }
}
