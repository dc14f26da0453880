//! The measurements of the link to each peer, shared by all connections to and from it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use autoradio_placement::nodes::link::{Estimator, Link};
use tokio::time::Instant;
use tracing_mutex::stdsync::Mutex;

const UNPOISONED: &str = "the link meter lock is not poisoned";

/// The maximum size of a load report that is used to measure the round-trip time. A report of this size is sent in one
/// burst of packets. A larger report may take several round trips on a lossy link.
const TIMED_BYTES_MAX: usize = 4 << 10;

/// The measurements of one link. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinkMeter(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    estimator: Estimator,
    /// The smoothed round trip that TCP last reported for a connection.
    tcp_round_trip: Option<Duration>,
    /// Load reports that have no response yet.
    in_flight: u64,
    timed: Option<TimedReport>,
}

/// The load report whose round trip is being measured. Only one report is timed at a time, so a stall produces one long
/// sample instead of one sample per delayed report.
#[derive(Debug)]
struct TimedReport {
    sent_at: Instant,
    /// Number of responses that will arrive before the response to this report.
    ahead: u64,
    is_large: bool,
}

impl LinkMeter {
    fn with<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        change(&mut self.0.lock().expect(UNPOISONED))
    }

    pub(crate) fn round_trip(&self) -> Duration {
        self.with(|state| state.estimator.round_trip())
    }

    pub(super) fn record_handshake(&self, round_trip: Duration, uses_bbr: bool) {
        self.with(|state| state.estimator.record_handshake(round_trip, uses_bbr));
    }

    pub(super) fn record_packets(&self, sent: u32, lost: u32, tcp_round_trip: Duration) {
        self.with(|state| {
            state.estimator.record_packets(sent, lost);
            state.tcp_round_trip = Some(tcp_round_trip);
        });
    }

    /// Records the start of a new stream of load reports. This happens after the peer was unreachable, or after either
    /// node has started.
    pub(crate) fn reports_restarted(&self) {
        self.with(|state| {
            (state.in_flight, state.timed) = (0, None);
            state.estimator.record_outage();
        });
    }

    pub(crate) fn report_sent(&self, bytes: usize) {
        self.with(|state| {
            let (ahead, is_large) = (state.in_flight, bytes > TIMED_BYTES_MAX);
            state.timed.get_or_insert_with(|| TimedReport { sent_at: Instant::now(), ahead, is_large });
            state.in_flight += 1;
        });
    }

    pub(crate) fn response_received(&self) {
        self.with(|state| {
            state.in_flight = state.in_flight.saturating_sub(1);
            match state.timed.take() {
                Some(timed) if timed.ahead > 0 => state.timed = Some(TimedReport { ahead: timed.ahead - 1, ..timed }),
                Some(timed) => {
                    let elapsed = timed.sent_at.elapsed();
                    let by_tcp = state.tcp_round_trip.filter(|_| timed.is_large);
                    state.estimator.record_round_trip(by_tcp.map_or(elapsed, |by_tcp| by_tcp.min(elapsed)));
                }
                None => {}
            }
        });
    }
}

/// The meters of all links of this node. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinkMeters(Arc<Mutex<BTreeMap<NodeId, LinkMeter>>>);

impl LinkMeters {
    pub(crate) fn of(&self, node: NodeId) -> LinkMeter {
        self.0.lock().expect(UNPOISONED).entry(node).or_default().clone()
    }

    pub(crate) fn round_trip(&self, node: NodeId) -> Duration {
        let meter = self.0.lock().expect(UNPOISONED).get(&node).cloned();
        meter.map(|meter| meter.round_trip()).unwrap_or_default()
    }

    pub(super) fn longest_round_trip(&self) -> Duration {
        self.0.lock().expect(UNPOISONED).values().map(LinkMeter::round_trip).max().unwrap_or_default()
    }

    pub(super) fn links(&self) -> BTreeMap<NodeId, Link> {
        let link = |(node, meter): (NodeId, LinkMeter)| Some((node, meter.with(|state| state.estimator.link())?));
        self.all().into_iter().filter_map(link).collect()
    }

    pub(super) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.0.lock().expect(UNPOISONED).retain(|node, _| keep(*node));
    }

    fn all(&self) -> BTreeMap<NodeId, LinkMeter> {
        self.0.lock().expect(UNPOISONED).clone()
    }
}
