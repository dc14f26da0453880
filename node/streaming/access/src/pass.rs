//! The guard that an admitted listener holds.

use std::sync::Arc;

use autoradio_cluster::trust::now_ms;
use autoradio_stream::logs::{Grant, Session};

use crate::Access;

/// Guard for an admitted listener. Dropping it sends `listener_remove` to the mount's authentication backend. If the
/// listener belongs to a session, the guard sends nothing, and keeps the session alive for as long as the guard exists.
#[derive(Default)]
pub struct Pass {
    grant: Option<Arc<Grant>>,
    /// Set only if dropping the pass must release a session or send `listener_remove`.
    access: Option<Access>,
}

impl Pass {
    pub(crate) fn new(access: &Access, grant: Option<Arc<Grant>>) -> Self {
        if let Some(key) = grant.as_ref().and_then(|grant| grant.session) {
            access.table().hold(key);
        }
        let has_effect = grant.as_ref().is_some_and(|grant| grant.session.is_some() || !grant.departures.is_empty());
        Self { grant, access: has_effect.then(|| access.clone()) }
    }

    /// The grant for the listener's [`Session`]. `None` if the mount has no access rules.
    #[must_use]
    pub fn grant(&self) -> Option<Arc<Grant>> {
        self.grant.clone()
    }

    /// Drops the pass without sending `listener_remove`. After the handover, the next process reports the listener's
    /// departure.
    pub fn hand_over(mut self) {
        self.access = None;
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        let (Some(access), Some(grant)) = (&self.access, &self.grant) else { return };
        match grant.session {
            Some(key) => access.table().release(key, now_ms()),
            None => access.report_departure(grant, now_ms()),
        }
    }
}

impl Access {
    /// Restores the access pass of a listener that the previous process handed over.
    #[must_use]
    pub fn resume(&self, session: &Session) -> Pass {
        Pass::new(self, session.grant.clone())
    }
}
