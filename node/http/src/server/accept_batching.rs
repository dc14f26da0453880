//! When connections are left to gather before they are accepted.
//!
//! Waking a process takes longer than answering a request, and each listener of HLS makes two connections for a segment. So where many
//! listen, those are taken in batches. The price: a request that waits when the machine loses its power costs its player a timeout.

use std::time::Duration;

use tokio::time::Instant;

/// So many share one waking well enough.
const BATCH: u32 = 14;
/// The longest wait for them. One listener in a hundred has a request waiting then.
const PAUSE_MAX: Duration = Duration::from_millis(40);
/// Requests a second at which it is worth that: fewer take next to no processor time, and more come in batches by themselves.
const RATES: std::ops::Range<u32> = 100..10_000;
/// Over so long a time the rate is measured.
const WINDOW: Duration = Duration::from_secs(1);

/// The connections since nobody waited last, and how thick they come.
pub(crate) struct Batch {
    all: u32,
    hls: u32,
    /// Since when requests of HLS are counted, and how many there were.
    window: (Instant, u32),
    pause: Option<Duration>,
}

impl Batch {
    pub(crate) fn new(now: Instant) -> Self {
        Self { all: 0, hls: 0, window: (now, 0), pause: None }
    }

    /// A connection was accepted.
    pub(crate) fn accepted(&mut self) {
        self.all = self.all.saturating_add(1);
    }

    /// It was a request of HLS, and has its answer.
    pub(crate) fn was_hls(&mut self) {
        self.hls = self.hls.saturating_add(1);
    }

    /// Nobody waits any more: how long the next batch is to gather. Not at all unless most of this one were of HLS.
    pub(crate) fn end(&mut self, now: Instant) -> Option<Duration> {
        let (all, hls) = (std::mem::take(&mut self.all), std::mem::take(&mut self.hls));
        let (took, count) = (now - self.window.0, self.window.1.saturating_add(hls));
        self.window.1 = count;
        if took >= WINDOW {
            let rate = (f64::from(count) / took.as_secs_f64()) as u32;
            self.pause = RATES.contains(&rate).then(|| PAUSE_MAX.min(Duration::from_secs(BATCH.into()) / rate));
            self.window = (now, 0);
        }
        self.pause.filter(|_| hls > all / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_of_hls_that_come_thick_are_kept_waiting() {
        let mut now = Instant::now();
        let mut batch = Batch::new(now);
        for (what, after_ms, all, hls, pause_ms) in [
            ("a few listeners", 1_000, 50, 50, None),
            ("a thousand", 1_000, 333, 333, Some(40)),
            ("what a pause has gathered, with a newcomer", 40, 14, 13, Some(40)),
            ("a crowd", 1, 40, 3, None),
            ("nobody", 1, 0, 0, None),
            ("six thousand", 958, 1_984, 1_984, Some(7)),
            ("a cache that asks as fast as it can", 1_000, 20_000, 20_000, None),
            ("what came an hour ago", 3_600_000, 5_000, 5_000, None),
        ] {
            now += Duration::from_millis(after_ms);
            (batch.all, batch.hls) = (all, hls);
            assert_eq!(batch.end(now), pause_ms.map(Duration::from_millis), "{what}");
        }
    }
}
