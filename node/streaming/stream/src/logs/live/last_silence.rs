//! Remembers when the latest silence of a mount's local source began and ended.

use std::time::Duration;

use autoradio_placement::{deadline::millis, reports::silence::Silence};

/// How long after each of its ends a silence is in the load reports. A few lost reports then do not matter.
const REPORTED_FOR: Duration = Duration::from_secs(10);

/// Whether a source's newest audio counts as silent, with the length of the silence or of the sound that has ended it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SoundReading {
    Silent(Duration),
    Audible(Duration),
}

/// Times without a unit in their name are on the mount's clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastSilence {
    length_at_detection: Duration,
    detected_ms: u64,
    detected: Duration,
    ended: Option<Duration>,
}

impl LastSilence {
    /// A silence that has lasted for `length`. `now_ms` is the cluster's time.
    pub(super) fn new(length: Duration, now_ms: u64, now: Duration) -> Self {
        Self { length_at_detection: length, detected_ms: now_ms, detected: now, ended: None }
    }

    pub(super) fn end(&mut self, now: Duration) {
        self.ended.get_or_insert(now);
    }

    pub(super) fn report(&self, now: Duration) -> Option<Silence> {
        let silence = Silence {
            start_ms: self.detected_ms.saturating_sub(millis(self.length_at_detection)),
            end_ms: self.ended.map(|ended| self.detected_ms + millis(ended.saturating_sub(self.detected))),
        };
        (now <= self.ended.unwrap_or(self.detected) + REPORTED_FOR).then_some(silence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_is_reported_after_each_of_its_ends() {
        let at = Duration::from_secs;
        let mut silence = LastSilence::new(at(30), 500_000, at(100));
        assert_eq!(silence.report(at(101)), Some(Silence { start_ms: 470_000, end_ms: None }));
        assert_eq!(silence.report(at(150)), None);
        silence.end(at(160));
        silence.end(at(165));
        assert_eq!(silence.report(at(166)), Some(Silence { start_ms: 470_000, end_ms: Some(560_000) }));
        assert_eq!(silence.report(at(171)), None);
    }
}
