//! The DNS server's metrics.

use prometheus_client::{metrics::counter::Counter, registry::Registry};

use crate::DnsState;

/// The DNS server's counters and status. Clones share the same values.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    /// Queries answered.
    pub queries_total: Counter,
    /// Queries dropped because of the rate limit, the connection limit or a full send buffer.
    pub dropped_total: Counter,
    /// Whether the server is answering queries, as status text.
    pub state: DnsState,
}

impl Metrics {
    /// Registers the counters.
    pub fn register(&self, registry: &mut Registry) {
        // Omit the `_total` suffix from the names, because prometheus-client adds it.
        registry.register("dns_queries", "DNS queries answered", self.queries_total.clone());
        registry.register("dns_dropped", "DNS queries dropped because a limit was reached", self.dropped_total.clone());
    }
}
