//! The sender's timeouts, which grow with the round trip to a node.

use std::time::Duration;

use autoradio_icy::sender_messages::{REPORT_INTERVAL_MS, SOURCE_STALLED_MS};

/// A source that has sent nothing for this long gives way to another source, both at a node and in the inlet.
pub(crate) const SOURCE_STALLED: Duration = Duration::from_millis(SOURCE_STALLED_MS);
/// The base timeout after which a node that sends no reports counts as stalled. It is 3.5 report intervals.
const SILENT: Duration = Duration::from_millis(REPORT_INTERVAL_MS * 7 / 2);
/// The base value of how long a node may report that it has no majority before the sender switches to another node.
/// Such reports occur briefly during an election.
const ISOLATION: Duration = Duration::from_millis(300);
/// How long to wait for a preferred node to respond. The value allows for network jitter and a busy machine.
const PREFERENCE: Duration = Duration::from_millis(150);
/// Base timeout for a probe. It allows for a lost first packet, its retransmission after a second, and a short request.
const PROBE: Duration = Duration::from_millis(2_500);
/// Base timeout for a node to accept the stream. The node may have to wait for an election and for the other nodes'
/// logs.
const ADMISSION: Duration = Duration::from_secs(7);
/// Base time that a node needs to replicate a frame to the other nodes.
const SETTLE: Duration = Duration::from_millis(300);
const CLOSE: Duration = Duration::from_secs(1);
/// Cap on the round-trip time used in failover timeouts. The round trip is measured only once, possibly while the
/// uplink had seconds of queueing delay.
const FAILOVER_ROUND_TRIP_MAX: Duration = Duration::from_millis(600);

/// The measured round trip to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RoundTrip(pub(crate) Duration);

impl RoundTrip {
    /// How long the sender waits for a report before it probes the nodes. This is long enough for TCP to retransmit one
    /// lost packet.
    pub(crate) fn silent_after(self) -> Duration {
        SILENT + self.0.min(FAILOVER_ROUND_TRIP_MAX)
    }

    /// How long a node may leave probes without a response while it admits the sender. This allows for a lost probe,
    /// and for the three round trips of one with TLS.
    pub(crate) fn dead_after(self) -> Duration {
        self.silent_after() + self.0 * 3
    }

    /// How long the current node may report that it has no majority before the sender moves to another node.
    pub(crate) fn cut_off_after(self) -> Duration {
        ISOLATION + self.0 * 2
    }

    /// How long to keep waiting for a preferred node after a node with round-trip time `other` has responded. A probe
    /// takes two round trips.
    pub(crate) fn wait_after(self, other: Self) -> Duration {
        PREFERENCE + self.0.min(FAILOVER_ROUND_TRIP_MAX).saturating_sub(other.0) * 2
    }

    /// The timeout for connecting, TLS and one request.
    pub(crate) fn probe_timeout(self) -> Duration {
        PROBE + self.0 * 4
    }

    /// The timeout between sending the source request and receiving the node's first report.
    pub(crate) fn admission_timeout(self) -> Duration {
        ADMISSION + self.0 * 8
    }

    /// How long the sender waits after a stream's last frame before it assumes that the frame is replicated. The node
    /// must keep sending reports during this time.
    pub(crate) fn settle_time(self) -> Duration {
        SETTLE + self.0 * 2
    }

    /// How long to wait for the node to close the connection after the end marker.
    pub(crate) fn close_timeout(self) -> Duration {
        CLOSE + self.0 * 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> RoundTrip {
        RoundTrip(Duration::from_millis(ms))
    }

    #[test]
    fn dead_node_is_left_within_half_a_second_on_a_lan() {
        assert_eq!((ms(0).silent_after() + ms(0).wait_after(ms(0))).as_millis(), 500);
    }

    #[test]
    fn distant_node_is_not_left_because_a_near_one_responds_sooner() {
        let waits = [(300, 10), (300, 300), (10, 300)].map(|(own, other)| ms(own).wait_after(ms(other)).as_millis());
        assert_eq!(waits, [730, 150, 150]);
    }
}
