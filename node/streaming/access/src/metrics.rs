//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};

use crate::Denial;

type Label = (&'static str, &'static str);

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    rejected: Family<[Label; 1], Counter>,
    disconnected: Family<[Label; 1], Counter>,
    backend_requests: Family<[Label; 2], Counter>,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let help = "Listener requests rejected by an access rule, by reason";
        registry.register("access_rejected", help, self.rejected.clone());
        let help = "Listeners disconnected by an access rule, by reason";
        registry.register("access_disconnected", help, self.disconnected.clone());
        let help = "Requests to authentication backends, by action and result";
        registry.register("access_backend_requests", help, self.backend_requests.clone());
    }

    pub(crate) fn count_rejection(&self, denial: Denial) {
        self.rejected.get_or_create(&[("reason", denial.label())]).inc();
    }

    pub(crate) fn count_disconnect(&self, denial: Denial) {
        self.disconnected.get_or_create(&[("reason", denial.label())]).inc();
    }

    pub(crate) fn count_backend_request(&self, action: &'static str, is_ok: bool) {
        let result = if is_ok { "ok" } else { "failed" };
        self.backend_requests.get_or_create(&[("action", action), ("result", result)]).inc();
    }
}
