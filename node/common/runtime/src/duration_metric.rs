//! Records durations for both metric exporters: in buckets for Prometheus, and individually for statsd.

use std::{sync::Mutex, time::Duration};

use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

/// The maximum number of durations buffered for statsd. If more are recorded, the exporter sends only the buffered ones
/// and reports the sample rate to statsd.
const SAMPLES_MAX: usize = 256;
const UNPOISONED: &str = "no code panics while holding the lock";

/// A metric for the duration of an operation.
#[derive(Debug)]
pub struct Timer {
    /// The Prometheus histogram.
    pub histogram: Histogram,
    recent: Mutex<Samples>,
}

/// The durations recorded since the last [`Timer::take`].
#[derive(Debug, Default)]
pub struct Samples {
    /// The first durations, up to the buffer's limit.
    pub kept: Vec<Duration>,
    /// The total number of durations, including those that were not kept.
    pub count: u32,
}

impl Default for Timer {
    /// The buckets range from 4 ms to 18 hours.
    fn default() -> Self {
        Self { histogram: Histogram::new(exponential_buckets(0.004, 4.0, 13)), recent: Mutex::default() }
    }
}

impl Timer {
    /// Records a duration.
    pub fn observe(&self, duration: Duration) {
        self.histogram.observe(duration.as_secs_f64());
        let mut recent = self.recent.lock().expect(UNPOISONED);
        recent.count = recent.count.saturating_add(1);
        if recent.kept.len() < SAMPLES_MAX {
            recent.kept.push(duration);
        }
    }

    /// Returns and clears the durations recorded since the last call.
    pub fn take(&self) -> Samples {
        std::mem::take(&mut self.recent.lock().expect(UNPOISONED))
    }
}
