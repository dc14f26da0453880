//! The network path between two nodes: its round-trip time and packet loss, and the timeouts that follow from them.

mod estimator;

use std::time::Duration;

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};

pub use self::estimator::Estimator;
use crate::ClusterView;

/// The longest round trip that timeouts adapt to. A geostationary satellite link takes 0.6 s, and a congested link must not
/// delay the detection of a failure without bound.
pub const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);

/// Round trips for a request and its response on an open connection, when TCP has to retransmit once.
pub const REQUEST_ROUND_TRIPS: u32 = 3;

/// The same when TCP has to retransmit the same packet three times, doubling its wait each time. Use it where a timeout has
/// lasting effects, such as closing a connection.
pub const LOSSY_ROUND_TRIPS: u32 = 8;

/// What a node has measured of its path to a peer. It changes only when the path changes materially.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Link {
    /// Round-trip time in milliseconds. Differences of less than 10 ms are noise.
    pub rtt_ms: u32,
    /// Of a million packets that the node sends to the peer, how many are lost.
    pub loss_ppm: u32,
    /// Whether the node sends with the congestion control BBR, which does not slow down on random loss.
    pub uses_bbr: bool,
}

impl Link {
    /// The round-trip time.
    #[must_use]
    pub fn round_trip(&self) -> Duration {
        Duration::from_millis(self.rtt_ms.into())
    }
}

/// A timeout that is `base` on a LAN and leaves time for `round_trips` round trips elsewhere.
#[must_use]
pub fn timeout(base: Duration, round_trip: Duration, round_trips: u32) -> Duration {
    base.saturating_add(round_trip.min(ROUND_TRIP_MAX) * round_trips)
}

/// [`timeout`] in milliseconds.
#[must_use]
pub fn timeout_ms(base_ms: u64, round_trip: Duration, round_trips: u32) -> u64 {
    u64::try_from(timeout(Duration::from_millis(base_ms), round_trip, round_trips).as_millis()).unwrap_or(u64::MAX)
}

/// The link as `from` last reported it. `None` before the first measurement, and for a node of an earlier release.
#[must_use]
pub fn reported(view: &ClusterView, from: NodeId, to: NodeId) -> Option<Link> {
    view.loads.get(&from)?.load.links.get(&to).copied()
}

/// The round trip between this node and `node`, as either reported it; zero if neither did.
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
