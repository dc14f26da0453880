//! Derives the timeouts of a takeover from the time at which a mount's listeners run dry, and from the round trip.
//! Also states the few intervals that all tasks of the audio path share.

use std::time::Duration;

/// How often a task checks a condition on which audio waits, if no event announces it.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How often a task checks that working audio still flows.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often a task reviews a state on which no audio waits. Load reports arrive at the same interval.
pub const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// The longest normal pause between two frames of a working source, not counting the length of a frame.
pub const FRAME_INTERVAL_MAX: Duration = Duration::from_millis(400);
/// A source that is late by less than this counts as sending. It contests a rival's claim, and no standby replaces it.
pub const SENDING_WITHIN: Duration = Duration::from_secs(1);
/// The timeout of a request to the store. It is long enough for an election.
pub const STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// The first and the longest delay between the attempts of a step on which audio waits.
pub const RETRY_BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));

/// The time that a busy machine may need to respond.
pub(crate) const RESPONSE_TIME: Duration = Duration::from_millis(300);
/// The longest wait for a peer on a LAN, however much audio is left. TCP resends a lost SYN after one second.
pub const WAIT_MAX: Duration = Duration::from_secs(2);
/// The round trips that a request needs if a packet is lost: the request and its response, the wait for the
/// retransmission, and the retransmission itself.
const ROUND_TRIPS_WITH_LOSS: u32 = 4;

/// A duration in whole milliseconds.
#[must_use]
pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The time for one request, and so the timeout for a node that is probably dead.
#[must_use]
pub fn request_time(round_trip: Duration) -> Duration {
    RESPONSE_TIME + round_trip * 3 / 2
}

/// How much time there is to bring a mount new audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// The audio that the players have left.
    pub left: Duration,
    /// The round trip to the nodes that must respond.
    pub round_trip: Duration,
}

impl Deadline {
    /// The deadline of players that have missed `deficit` of their `buffer`.
    #[must_use]
    pub fn new(buffer: Duration, deficit: Duration, round_trip: Duration) -> Self {
        Self { left: buffer.saturating_sub(deficit), round_trip }
    }

    /// The same deadline for a request to one node.
    #[must_use]
    pub fn at(self, round_trip: Duration) -> Self {
        Self { round_trip, ..self }
    }

    /// How much longer a takeover from a dead node takes. That node is asked about its source, and then for its last
    /// frames.
    #[must_use]
    pub fn dead_holder_time(self) -> Duration {
        2 * request_time(self.round_trip)
    }

    /// The timeout for a step that is expected to succeed. It leaves half of the audio for the later steps, and is
    /// always long enough to retransmit a lost packet.
    #[must_use]
    pub fn timeout(self) -> Duration {
        (self.left / 2).min(WAIT_MAX).max(RESPONSE_TIME + self.round_trip * ROUND_TRIPS_WITH_LOSS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times_ms(deficit_ms: u64, round_trip_ms: u64) -> [u128; 3] {
        let [buffer, deficit, round_trip] = [5_000, deficit_ms, round_trip_ms].map(Duration::from_millis);
        let deadline = Deadline::new(buffer, deficit, round_trip);
        [request_time(deadline.round_trip), deadline.dead_holder_time(), deadline.timeout()]
            .map(|time| time.as_millis())
    }

    #[test]
    fn times_grow_with_the_round_trip() {
        assert_eq!(times_ms(5_000, 0), [300, 600, 300]);
        assert_eq!(times_ms(5_000, 300), [750, 1_500, 1_500]);
    }

    #[test]
    fn step_gets_half_of_the_audio_that_is_left() {
        assert_eq!([0, 2_600, 4_000, 9_000].map(|deficit_ms| times_ms(deficit_ms, 0)[2]), [2_000, 1_200, 500, 300]);
    }
}
