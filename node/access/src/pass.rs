//! The admission of a listener who has one connection.

use std::sync::Arc;

use autoradio_cluster::trust::now_ms;
use autoradio_stream::logs::{Grant, Session};

use crate::Access;

/// Guard for an admitted listener. Dropping it sends `listener_remove` to the mount's authentication backend.
#[derive(Default)]
pub struct Pass {
    grant: Option<Arc<Grant>>,
    /// Set only if the listener's departure must be reported.
    access: Option<Access>,
}

impl Pass {
    pub(crate) fn new(access: &Access, grant: Option<Arc<Grant>>) -> Self {
        let has_departures = grant.as_ref().is_some_and(|grant| !grant.departures.is_empty());
        Self { grant, access: has_departures.then(|| access.clone()) }
    }

    /// The grant for the listener's [`Session`]. `None` if the mount has no access rules.
    #[must_use]
    pub fn grant(&self) -> Option<Arc<Grant>> {
        self.grant.clone()
    }

    /// Ends the pass without a report. The next process reports the listener's departure.
    pub fn hand_over(mut self) {
        self.access = None;
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        if let (Some(access), Some(grant)) = (&self.access, &self.grant) {
            access.report_departure(grant, now_ms());
        }
    }
}

impl Access {
    /// The pass of a listener whom the previous process has handed over.
    #[must_use]
    pub fn resume(&self, session: &Session) -> Pass {
        Pass::new(self, session.grant.clone())
    }
}
