//! The network path between two nodes: its round-trip time and packet loss, and the timeouts that follow from them.

mod estimator;
mod peer_status;

use std::time::Duration;

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};

pub use self::{
    estimator::Estimator,
    peer_status::{PeerStatus, peer_status},
};
use crate::{ClusterView, deadline::millis};

/// The longest round trip that timeouts adapt to. A geostationary satellite link takes 0.6 s, and a congested link must not
/// delay the detection of a failure without bound.
pub const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);

/// The longest round trip to a node that counts as near. Connecting to such a node takes less than 100 ms, and packet
/// loss hardly slows a transfer from it.
pub const NEAR_ROUND_TRIP_MAX: Duration = Duration::from_millis(20);

/// Round trips that differ by less than this many milliseconds count as equal, because the difference is noise.
pub(crate) const NOISE_MS: u32 = 10;

/// Round trips for a request and its response on an open connection, when TCP has to retransmit once.
pub const REQUEST_ROUND_TRIPS: u32 = 3;

/// Round trips for a request when TCP has to retransmit the same packet three times, doubling its wait each time. Use
/// this value where a timeout has lasting effects, such as closing a connection.
pub const LOSSY_ROUND_TRIPS: u32 = 8;

/// The number of round trips by which a load report may be late. TCP's first two retransmissions take three round
/// trips.
const REPORT_ROUND_TRIPS: u32 = 4;
/// Further delay of a report on a lossy link: Linux adds 200 ms to the first retransmission timeout, and 400 ms to the
/// second.
const RETRANSMISSION_FLOOR_MS: u64 = 600;

/// A node's measurements of the network path to a peer. The values are updated only when they change significantly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Link {
    /// Round-trip time in milliseconds. Differences of less than 10 ms are noise.
    pub rtt_ms: u32,
    /// The loss of packets from the node to the peer, in parts per million.
    pub loss_ppm: u32,
    /// Whether the node uses BBR congestion control, which does not slow down on random packet loss.
    pub uses_bbr: bool,
}

impl Link {
    /// The round-trip time.
    #[must_use]
    pub fn round_trip(&self) -> Duration {
        Duration::from_millis(self.rtt_ms.into())
    }

    /// The extra time that a load report may take over this link, compared with a LAN, before it counts as missing.
    #[must_use]
    pub fn grace_ms(&self) -> u64 {
        timeout_ms(if self.loss_ppm > 0 { RETRANSMISSION_FLOOR_MS } else { 0 }, self.round_trip(), REPORT_ROUND_TRIPS)
    }
}

/// Formats a link's round trip and loss for a message.
pub(crate) fn describe(link: Link) -> String {
    format!("round trip {} ms, {:.1} % loss", link.rtt_ms, f64::from(link.loss_ppm) / 1e4)
}

/// The [`Link::grace_ms`] of the reports that `node` sends to this node.
#[must_use]
pub fn grace_ms(view: &ClusterView, node: NodeId) -> u64 {
    reported(view, node, view.me).map_or(0, |link| link.grace_ms())
}

/// Adapts a LAN timeout (`base`) to a slower link, so that `round_trips` round trips fit into the timeout.
#[must_use]
pub fn timeout(base: Duration, round_trip: Duration, round_trips: u32) -> Duration {
    base.saturating_add(round_trip.min(ROUND_TRIP_MAX) * round_trips)
}

/// Like [`timeout`], but takes and returns milliseconds.
#[must_use]
pub fn timeout_ms(base_ms: u64, round_trip: Duration, round_trips: u32) -> u64 {
    millis(timeout(Duration::from_millis(base_ms), round_trip, round_trips))
}

/// The link as `from` last reported it. `None` before the first measurement.
#[must_use]
pub fn reported(view: &ClusterView, from: NodeId, to: NodeId) -> Option<Link> {
    view.loads.get(&from)?.load.links.get(&to).copied()
}

/// The round trip between this node and `node`, from the report of either node; zero if neither has reported it.
#[must_use]
pub fn round_trip(view: &ClusterView, node: NodeId) -> Duration {
    let link = reported(view, view.me, node).or_else(|| reported(view, node, view.me));
    link.unwrap_or_default().round_trip()
}

/// The round trip to this node's most distant peer.
#[must_use]
pub fn longest_round_trip(view: &ClusterView) -> Duration {
    let links = view.loads.get(&view.me).into_iter().flat_map(|own| own.load.links.values());
    links.map(Link::round_trip).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_grow_with_the_round_trip_up_to_a_limit() {
        let at = |rtt_ms| timeout_ms(500, Duration::from_millis(rtt_ms), 3);
        assert_eq!([at(0), at(400), at(1_000), at(60_000)], [500, 1_700, 3_500, 3_500]);
    }
}
