//! What is counted of sources, listeners and sound.

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use crate::{Timer, icecast_state::SharedState, problems::Problems};

/// What is counted of sources, listeners and sound.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Listeners now.
    pub listeners: Gauge,
    /// Listeners let in since start.
    pub listeners_total: Counter,
    /// Times that a listener fell so far behind that it missed sound, or was dropped.
    pub slow_listeners_total: Counter,
    /// Bytes sent to listeners.
    pub sent_bytes_total: Counter,
    /// Sources accepted.
    pub sources_total: Counter,
    /// Source requests refused (401, 403, 404).
    pub sources_refused_total: Counter,
    /// Times that a source's sound was silent for longer than its mount's `--silence-after`.
    pub sources_silent_total: Counter,
    /// Times that a source of such a mount stayed connected, and sent nothing.
    pub sources_frozen_total: Counter,
    /// What is wrong with mounts here.
    pub problems: Problems,
    /// Bytes received from sources.
    pub received_bytes_total: Counter,
    /// Times that a new epoch continued the logical stream without a second header.
    pub splices_continued_total: Counter,
    /// Times that a new epoch began a new chain.
    pub splices_new_chain_total: Counter,
    /// Frames that a subscriber could not get any more from anybody.
    pub frames_lost_total: Counter,
    /// Bytes of sound sent to other nodes.
    pub fabric_sent_bytes_total: Counter,
    /// Bytes of sound received from other nodes.
    pub fabric_received_bytes_total: Counter,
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
    /// Starts of liquidsoap for transcoding.
    pub transcoder_starts_total: Counter,
    /// Times that it ended by itself, or could not be started.
    pub transcoder_failures_total: Counter,
    /// Listeners at the local Icecast now.
    pub icecast_listeners: Gauge,
    /// Starts of the local Icecast.
    pub icecast_starts_total: Counter,
    /// Reconnects of this node's feeds to its local Icecast.
    pub icecast_feeds_total: Counter,
    /// How the local Icecast is.
    pub icecast: SharedState,
}

impl Metrics {
    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        // prometheus-client adds `_total` itself.
        for (name, help, counter) in [
            ("listeners_admitted", "Listeners let in", &self.listeners_total),
            ("slow_listeners", "Times that a listener fell behind and missed sound", &self.slow_listeners_total),
            ("sent_bytes", "Bytes sent to listeners", &self.sent_bytes_total),
            ("sources", "Sources accepted", &self.sources_total),
            ("sources_refused", "Source requests refused", &self.sources_refused_total),
            ("sources_silent", "Times that a source's sound fell silent", &self.sources_silent_total),
            ("sources_frozen", "Times that a connected source stopped sending", &self.sources_frozen_total),
            ("received_bytes", "Bytes received from sources", &self.received_bytes_total),
            ("splices_continued", "Epochs that continued the logical stream", &self.splices_continued_total),
            ("splices_new_chain", "Epochs that began a new chain", &self.splices_new_chain_total),
            ("frames_lost", "Frames that nobody had any more", &self.frames_lost_total),
            ("fabric_sent_bytes", "Bytes of sound sent to other nodes", &self.fabric_sent_bytes_total),
            ("fabric_received_bytes", "Bytes of sound received from other nodes", &self.fabric_received_bytes_total),
            ("hooks_failed", "Events that a hook did not get", &self.hooks_failed_total),
            ("access_log_lost", "Lines that did not reach the access log", &self.access_log_lost_total),
            ("transcoder_starts", "Starts of liquidsoap for transcoding", &self.transcoder_starts_total),
            ("transcoder_failures", "Times that liquidsoap ended, or did not start", &self.transcoder_failures_total),
            ("icecast_starts", "Starts of the local Icecast", &self.icecast_starts_total),
            ("icecast_feeds", "Connections made to feed the local Icecast", &self.icecast_feeds_total),
        ] {
            registry.register(name, help, counter.clone());
        }
        registry.register("icecast_listeners", "Listeners at the local Icecast now", self.icecast_listeners.clone());
        registry.register("listeners", "Listeners now", self.listeners.clone());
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

/// Counts a listener for as long as it lives.
pub(crate) struct Counted(Gauge);

impl Counted {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        metrics.listeners_total.inc();
        metrics.listeners.inc();
        Self(metrics.listeners.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.dec();
    }
}
