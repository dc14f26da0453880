//! Counters and gauges of one node, in Prometheus' text form. Not global: several nodes run in one process in tests.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering},
};

use autoradio_runtime::{hardware, uptime::Lifecycle};
use prometheus_client::{
    encoding::text::{encode_eof, encode_registry},
    metrics::counter::Counter,
    registry::Registry,
};

use crate::rate::RateMeter;

/// All of a node's metrics. Fields are cheap to update from any task.
#[derive(Debug)]
pub struct Metrics {
    registry: Mutex<Registry>,
    /// The metrics of mount logs and replication.
    pub stream: Arc<autoradio_stream::Metrics>,
    /// The metrics of the transcoders.
    pub sources: Arc<autoradio_sources::Metrics>,
    /// The metrics of sources and listeners.
    pub http: Arc<autoradio_http::Metrics>,
    /// The metrics of the access rules.
    pub access: Arc<autoradio_access::Metrics>,
    /// The metrics of requests and webhooks.
    pub events: Arc<autoradio_events::Metrics>,
    /// The metrics of the local Icecast.
    pub icecast: Arc<autoradio_icecast::Metrics>,
    /// The metrics of the listener history.
    pub history: Arc<autoradio_history::Metrics>,
    /// The metrics of the recordings.
    pub recording: Arc<autoradio_recording::Metrics>,
    /// The metrics of playout and the library.
    pub playout: Arc<autoradio_playout::Metrics>,
    /// The metrics of the DNS server.
    pub dns: autoradio_dns::Metrics,
    /// Leader changes that this node has seen.
    pub leaders_seen_total: Counter,
    /// Tasks restarted after a panic or an early exit.
    pub broken_tasks_total: Counter,
    /// The node's start time and readiness.
    pub life: Lifecycle,
    reports: AtomicU64,
    sent_rate: Mutex<RateMeter>,
    replication_rate: Mutex<RateMeter>,
    device_rate: Mutex<RateMeter>,
}

impl Default for Metrics {
    fn default() -> Self {
        let metrics = Self {
            registry: Mutex::new(Registry::with_prefix("autoradio")),
            stream: Arc::default(),
            sources: Arc::default(),
            http: Arc::default(),
            access: Arc::default(),
            events: Arc::default(),
            icecast: Arc::default(),
            history: Arc::default(),
            recording: Arc::default(),
            playout: Arc::default(),
            dns: autoradio_dns::Metrics::default(),
            leaders_seen_total: Counter::default(),
            broken_tasks_total: Counter::default(),
            life: Lifecycle::default(),
            reports: AtomicU64::new(0),
            sent_rate: Mutex::default(),
            replication_rate: Mutex::default(),
            device_rate: Mutex::default(),
        };
        metrics.register();
        metrics
    }
}

impl Metrics {
    fn register(&self) {
        let mut registry = self.registry.lock().expect("the lock is not poisoned");
        self.http.register(&mut registry);
        self.access.register(&mut registry);
        self.stream.register(&mut registry);
        self.events.register(&mut registry);
        self.sources.register(&mut registry);
        self.icecast.register(&mut registry);
        self.history.register(&mut registry);
        self.recording.register(&mut registry);
        self.playout.register(&mut registry);
        self.dns.register(&mut registry);
        registry.register("raft_leaders_seen", "Leader changes seen by this node", self.leaders_seen_total.clone());
        let help = "Tasks restarted after a panic or an early exit; each is a bug";
        registry.register("broken_tasks", help, self.broken_tasks_total.clone());
    }

    /// The number of the next load report; the first is 1.
    pub(crate) fn next_report(&self) -> u64 {
        self.reports.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Bytes per second sent to listeners, averaged over the last few seconds.
    pub(crate) fn sent_rate(&self) -> u64 {
        let mut meter = self.sent_rate.lock().expect("the lock is not poisoned");
        meter.rate(self.life.uptime(), self.events.sent_bytes_total.get())
    }

    /// Bytes of audio per second sent to other nodes.
    pub(crate) fn replication_rate(&self) -> u64 {
        let sent = self.stream.replication_sent_bytes_total.get();
        self.replication_rate.lock().expect("the lock is not poisoned").rate(self.life.uptime(), sent)
    }

    /// Bytes per second sent by a network device, including other processes' traffic.
    pub(crate) fn device_rate(&self, device: Option<&str>) -> u64 {
        let Some(sent) = device.and_then(hardware::sent_bytes) else { return 0 };
        self.device_rate.lock().expect("the lock is not poisoned").rate(self.life.uptime(), sent)
    }

    /// Renders the Prometheus text format. `more` registers metrics for this scrape only, `written` is text from
    /// [`exposition`], and `foreign` holds metrics without the `autoradio` prefix.
    #[must_use]
    pub fn render(&self, more: impl FnOnce(&mut Registry), written: &str, foreign: &Registry) -> String {
        let mut text = exposition(more);
        text.push_str(written);
        let registry = self.registry.lock().expect("the lock is not poisoned");
        let written = encode_registry(&mut text, &registry)
            .and_then(|()| encode_registry(&mut text, foreign))
            .and_then(|()| encode_eof(&mut text));
        written.expect("writing to a String cannot fail");
        text
    }
}

/// Renders the metrics that `register` adds, as a fragment without the end marker.
#[must_use]
pub fn exposition(register: impl FnOnce(&mut Registry)) -> String {
    let (mut text, mut registry) = (String::new(), Registry::with_prefix("autoradio"));
    register(&mut registry);
    encode_registry(&mut text, &registry).expect("writing to a String cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::gauge::Gauge;

    use super::*;

    #[test]
    fn the_exposition_is_prometheus_text() {
        let metrics = Metrics::default();
        metrics.dns.queries_total.inc_by(7);
        metrics.http.listeners.set(3);
        let term = |registry: &mut Registry| {
            let gauge = Gauge::<i64>::default();
            gauge.set(5);
            registry.register("raft_term", "The term", gauge);
        };
        let text = metrics.render(term, "", &Registry::default());
        for line in ["autoradio_dns_queries_total 7", "autoradio_listeners 3", "autoradio_raft_term 5"] {
            assert!(text.lines().any(|l| l == line), "{line} is missing in\n{text}");
        }
        assert!(text.ends_with("# EOF\n"));
        assert_eq!(text.matches("# EOF").count(), 1);
    }
}
