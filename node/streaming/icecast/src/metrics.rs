//! The Prometheus metrics of this crate.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

use crate::state::SharedState;

/// The Prometheus metrics of this crate.
#[derive(Debug, Default)]
pub struct Metrics {
    /// The current number of listeners on the local Icecast.
    pub icecast_listeners: Gauge,
    /// How many times the local Icecast has been started.
    pub icecast_starts_total: Counter,
    /// Source connections that this node has opened to its local Icecast.
    pub icecast_feeds_total: Counter,
    /// The state of the local Icecast.
    pub icecast: SharedState,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // The names omit `_total`, because prometheus-client appends that suffix to counters.
        for (name, help, counter) in [
            ("icecast_starts", "Times that the local Icecast was started", &self.icecast_starts_total),
            ("icecast_feeds", "Source connections opened to feed the local Icecast", &self.icecast_feeds_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register(
            "icecast_listeners",
            "Current listeners on the local Icecast",
            self.icecast_listeners.clone(),
        );
    }
}
