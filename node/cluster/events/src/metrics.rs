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
    /// HTTP responses, by status code.
    pub responses_total: Family<[(&'static str, u16); 1], Counter>,
    /// The time from a listener's request to the response.
    pub listener_wait: Timer,
    /// The duration of listener sessions.
    pub listener_session: Timer,
    /// The time to deliver an event to a webhook, including retries.
    pub hook_delivery: Timer,
    /// Events that were not delivered to a webhook.
    pub hooks_failed_total: Counter,
    /// Access log lines that were dropped.
    pub access_log_lost_total: Counter,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // The names omit `_total`, because prometheus-client appends that suffix to counters.
        for (name, help, counter) in [
            ("sent_bytes", "Bytes sent to listeners", &self.sent_bytes_total),
            ("hooks_failed", "Events that were not delivered to a webhook", &self.hooks_failed_total),
            ("access_log_lost", "Access log lines that were dropped", &self.access_log_lost_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register("http_responses", "HTTP responses, by status code", self.responses_total.clone());
        for (name, help, timer) in self.timers() {
            registry.register(format!("{name}_seconds"), help, timer.histogram.clone());
        }
    }

    /// Each timer with its name and help text.
    pub fn timers(&self) -> [(&'static str, &'static str, &Timer); 3] {
        [
            ("listener_wait", "Time from a listener's request to the response", &self.listener_wait),
            ("listener_session", "Duration of listener sessions", &self.listener_session),
            ("hook_delivery", "Time to deliver an event to a webhook, including retries", &self.hook_delivery),
        ]
    }
}
