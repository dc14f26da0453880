//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Listeners currently connected.
    pub listeners: Gauge,
    /// Listeners admitted since the node started.
    pub listeners_total: Counter,
    /// Times that a listener fell so far behind that it missed audio or was disconnected.
    pub slow_listeners_total: Counter,
    /// Sources accepted.
    pub sources_total: Counter,
    /// Source requests refused (401, 403, 404).
    pub sources_refused_total: Counter,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // The names omit `_total`, because prometheus-client appends that suffix to counters.
        for (name, help, counter) in [
            ("listeners_admitted", "Listeners admitted", &self.listeners_total),
            ("slow_listeners", "Times that a listener fell behind and missed audio", &self.slow_listeners_total),
            ("sources", "Sources accepted", &self.sources_total),
            ("sources_refused", "Source requests refused", &self.sources_refused_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register("listeners", "Listeners currently connected", self.listeners.clone());
    }
}

/// Guard that counts a listener in the `listeners` gauge until it is dropped.
pub(crate) struct ListenerGaugeGuard(Gauge);

impl ListenerGaugeGuard {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        metrics.listeners_total.inc();
        metrics.listeners.inc();
        Self(metrics.listeners.clone())
    }
}

impl Drop for ListenerGaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}
