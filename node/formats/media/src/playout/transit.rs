//! Measures how long a message was held up on its way from another node, without comparing the two nodes' clocks.

use std::time::Duration;

use super::{TOLERANCE_US, micros};

/// Compares each message of one stream with the usual transit time. Times count from the start of the stream on each
/// node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Transit {
    /// The difference between the two times of a message that is not late, in microseconds.
    usual_us: i64,
    last_sent: Duration,
    last_received: Duration,
}

impl Transit {
    /// Records a message, and returns its delay in microseconds. A delay fades while messages arrive steadily, because
    /// it then comes from a slow link or from a machine's clock, and no backlog will make up for it.
    pub fn delay_us(&mut self, sent: Duration, received: Duration) -> i64 {
        let steady = sent.saturating_sub(self.last_sent).min(received.saturating_sub(self.last_received));
        let transit_us = micros(received) - micros(sent);
        let usual_us = transit_us.min(self.usual_us + micros(steady).min(TOLERANCE_US));
        *self = Self { usual_us, last_sent: sent, last_received: received };
        transit_us.saturating_sub(usual_us)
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
        assert_eq!(delays_ms([(0, 0), (100, 5_000), (4_000, 5_000), (5_100, 5_100)]), [0, 4_800, 900, 0]);
    }

    #[test]
    fn late_start_of_the_stream_hides_no_later_delay() {
        assert_eq!(delays_ms([(3_000, 0), (3_100, 2_000)]), [0, 1_800]);
    }

    #[test]
    fn drift_between_two_machines_is_no_delay() {
        for period_ms in [4_999, 5_001] {
            assert!(delays_ms((0..20_000).map(|step| (step * 5_000, step * period_ms))).iter().all(|ms| *ms == 0));
        }
    }

    #[test]
    fn constant_delay_fades_in_as_much_time() {
        let delays_ms = delays_ms((0..100).map(|step| (step * 100, step * 100 + 8_000)));
        assert_eq!([0, 40, 80, 99].map(|step| delays_ms[step]), [8_000, 4_000, 0, 0]);
    }
}
