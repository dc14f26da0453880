//! Decides when the accept loop pauses, so that it accepts connections in batches.
//!
//! Waking the process costs more than handling a request. A *poll* is a request for HLS or for the now-playing API, which
//! clients repeat every few seconds. A node that receives many polls therefore accepts their connections in batches. The
//! drawback is that if the machine loses power while a request is queued, that client waits for a timeout.

use std::time::Duration;

use tokio::time::Instant;

/// The target batch size, enough to amortize one wakeup.
const BATCH: u32 = 14;
/// The longest pause between two batches of accepted connections. With a pause this long, 1% of the HLS listeners have
/// a request waiting in the accept queue at any time.
const PAUSE_MAX: Duration = Duration::from_millis(40);
/// The range of polls per second in which the accept loop pauses to batch connections. Below this range,
/// accepting uses almost no CPU. Above it, connections arrive in batches even without a pause.
const RATES: std::ops::Range<u32> = 100..10_000;
/// The period over which the rate is measured.
const WINDOW: Duration = Duration::from_secs(1);

/// Counts the connections since the accept queue was last empty, and measures the rate of polls.
pub(crate) struct Batch {
    all: u32,
    polls: u32,
    /// The start of the measuring window, and the number of polls since then.
    window: (Instant, u32),
    pause: Option<Duration>,
}

impl Batch {
    pub(crate) fn new(now: Instant) -> Self {
        Self { all: 0, polls: 0, window: (now, 0), pause: None }
    }

    /// Counts an accepted connection.
    pub(crate) fn count_connection(&mut self) {
        self.all = self.all.saturating_add(1);
    }

    /// Records that the last connection was a poll that has been answered.
    pub(crate) fn count_poll(&mut self) {
        self.polls = self.polls.saturating_add(1);
    }

    /// Ends the batch. Call this when the accept queue is empty. Returns how long to pause before the next batch. There
    /// is no pause unless most of this batch's connections were polls.
    pub(crate) fn end(&mut self, now: Instant) -> Option<Duration> {
        let (all, polls) = (std::mem::take(&mut self.all), std::mem::take(&mut self.polls));
        let (took, count) = (now - self.window.0, self.window.1.saturating_add(polls));
        self.window.1 = count;
        if took >= WINDOW {
            let rate = (f64::from(count) / took.as_secs_f64()) as u32;
            self.pause = RATES.contains(&rate).then(|| PAUSE_MAX.min(Duration::from_secs(BATCH.into()) / rate));
            self.window = (now, 0);
        }
        self.pause.filter(|_| polls > all / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_frequent_polls_are_batched() {
        let mut now = Instant::now();
        let mut batch = Batch::new(now);
        for (what, after_ms, all, polls, pause_ms) in [
            ("a few listeners", 1_000, 50, 50, None),
            ("a thousand", 1_000, 333, 333, Some(40)),
            ("a batch with one other request", 40, 14, 13, Some(40)),
            ("a crowd", 1, 40, 3, None),
            ("nobody", 1, 0, 0, None),
            ("six thousand", 958, 1_984, 1_984, Some(7)),
            ("a cache that polls as fast as it can", 1_000, 20_000, 20_000, None),
            ("requests from an hour ago", 3_600_000, 5_000, 5_000, None),
        ] {
            now += Duration::from_millis(after_ms);
            (batch.all, batch.polls) = (all, polls);
            assert_eq!(batch.end(now), pause_ms.map(Duration::from_millis), "{what}");
        }
    }
}
