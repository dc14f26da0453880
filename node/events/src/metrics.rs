//! The Prometheus metrics of this crate.

use autoradio_runtime::duration_metric::Timer;
use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Bytes sent to listeners.
    pub sent_bytes_total: Counter,
    /// Answers of the front, by status.
    pub responses_total: Family<[(&'static str, u16); 1], Counter>,
    /// From a listener's request to its answer.
    pub listener_wait: Timer,
    /// How long listeners stayed.
    pub listener_session: Timer,
    /// How long hooks took to take an event.
    pub hook_delivery: Timer,
    /// Events that a hook did not get.
    pub hooks_failed_total: Counter,
    /// Lines that did not reach the access log.
    pub access_log_lost_total: Counter,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // prometheus-client adds `_total` itself.
        for (name, help, counter) in [
            ("sent_bytes", "Bytes sent to listeners", &self.sent_bytes_total),
            ("hooks_failed", "Events that a hook did not get", &self.hooks_failed_total),
            ("access_log_lost", "Lines that did not reach the access log", &self.access_log_lost_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register("http_responses", "Answers of the front, by status", self.responses_total.clone());
        for (name, help, timer) in self.timers() {
            registry.register(format!("{name}_seconds"), help, timer.histogram.clone());
        }
    }

    /// The timers, with their names and what they mean.
    pub fn timers(&self) -> [(&'static str, &'static str, &Timer); 3] {
        [
            ("listener_wait", "From a listener's request to its answer", &self.listener_wait),
            ("listener_session", "How long listeners stayed", &self.listener_session),
            ("hook_delivery", "How long a hook took to take an event, with all tries", &self.hook_delivery),
        ]
    }
}
