//! Timeouts for the queries that a node sends to other nodes when it claims a mount. They grow with the round trip.

use std::time::Duration;

/// The time that a busy machine may need to respond.
const RESPONSE_TIME: Duration = Duration::from_millis(300);
/// The minimum timeout for a query to the node that holds a mount's claim. The timeout is generous because that node
/// may lose the mount if it responds too late.
const HOLDER_MIN: Duration = Duration::from_millis(500);
/// The longest wait for a busy node's response on a LAN. The connecting source is kept waiting during this time.
const BUSY_MAX: Duration = Duration::from_secs(2);
/// The round trips that a request needs if a packet is lost: the request and its response, the wait for the
/// retransmission, and the retransmission itself.
const ROUND_TRIPS_WITH_LOSS: u32 = 4;

/// The timeout for a request to a node that is probably dead: the previous holder of the claim, or a node whose reports
/// have stopped. Every failover takes this long.
#[must_use]
pub fn suspect(round_trip: Duration) -> Duration {
    RESPONSE_TIME + round_trip * 3 / 2
}

/// The timeout for asking the node that holds a mount's claim about the state of its source.
#[must_use]
pub fn holder(round_trip: Duration) -> Duration {
    suspect(round_trip).max(HOLDER_MIN)
}

/// How long to wait for a node that is still sending load reports. That node may have frames that no other node has, so
/// the timeout is as long as the listeners' `buffered` audio allows. It is always long enough to retransmit a lost
/// packet.
#[must_use]
pub fn reachable(round_trip: Duration, buffered: Duration) -> Duration {
    buffered.min(BUSY_MAX).max(RESPONSE_TIME + round_trip * ROUND_TRIPS_WITH_LOSS)
}

/// The timeout for fetching the frames that this node lacks.
#[must_use]
pub fn fetch(round_trip: Duration) -> Duration {
    BUSY_MAX + round_trip * ROUND_TRIPS_WITH_LOSS
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all_ms(round_trip_ms: u64, buffered_ms: u64) -> [u128; 4] {
        let [round_trip, buffered] = [round_trip_ms, buffered_ms].map(Duration::from_millis);
        [suspect(round_trip), holder(round_trip), reachable(round_trip, buffered), fetch(round_trip)]
            .map(|timeout| timeout.as_millis())
    }

    #[test]
    fn timeouts_grow_with_the_round_trip() {
        assert_eq!(all_ms(0, 0), [300, 500, 300, 2_000]);
        assert_eq!(all_ms(300, 0), [750, 750, 1_500, 3_200]);
    }

    #[test]
    fn only_a_reachable_node_is_given_what_listeners_have_buffered() {
        assert_eq!(all_ms(0, 1_200), [300, 500, 1_200, 2_000]);
        assert_eq!(all_ms(0, 9_000), [300, 500, 2_000, 2_000]);
    }
}
