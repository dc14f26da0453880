//! Measures how long a message was held up on its way from another node, without comparing the two nodes' clocks.

use std::time::Duration;

use super::{DRIFT_DIVISOR, micros};

/// Compares each message of one stream with the fastest so far. Times count from the start of the stream on each node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Transit {
    /// The smallest difference between a message's two times, in microseconds.
    fastest_us: i64,
    last_received: Duration,
}

impl Transit {
    /// Records a message, and returns its delay in microseconds.
    pub fn delay_us(&mut self, sent: Duration, received: Duration) -> i64 {
        let passed = received.saturating_sub(std::mem::replace(&mut self.last_received, received));
        let transit_us = micros(received) - micros(sent);
        self.fastest_us = transit_us.min(self.fastest_us + micros(passed) / DRIFT_DIVISOR);
        transit_us.saturating_sub(self.fastest_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays_ms(times_ms: impl IntoIterator<Item = (u64, u64)>) -> Vec<i64> {
        let (mut transit, ms) = (Transit::default(), Duration::from_millis);
        times_ms.into_iter().map(|(sent, received)| transit.delay_us(ms(sent), ms(received)) / 1_000).collect()
    }

    #[test]
    fn messages_that_waited_for_a_partition_to_end_are_late() {
        assert_eq!(delays_ms([(0, 0), (100, 5_000), (4_000, 5_000), (5_100, 5_100)]), [0, 4_895, 995, 0]);
    }

    #[test]
    fn late_start_of_the_stream_hides_no_later_delay() {
        assert_eq!(delays_ms([(3_000, 0), (3_100, 2_000)]), [0, 1_898]);
    }

    #[test]
    fn drift_between_two_machines_is_no_delay() {
        for period_ms in [4_999, 5_001] {
            assert!(delays_ms((0..20_000).map(|step| (step * 5_000, step * period_ms))).iter().all(|ms| *ms == 0));
        }
    }
}
