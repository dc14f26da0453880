//! Durations, for both who count them: in buckets for Prometheus, one by one for statsd.

use std::{sync::Mutex, time::Duration};

use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

/// Durations that are kept until statsd is sent them; of more it is told the share.
const SAMPLES_MAX: usize = 256;
const UNPOISONED: &str = "nothing panics while it holds the samples";

/// How long something takes.
#[derive(Debug)]
pub struct Timer {
    /// The Prometheus histogram.
    pub histogram: Histogram,
    recent: Mutex<Samples>,
}

/// The durations since they were last taken.
#[derive(Debug, Default)]
pub struct Samples {
    /// The first of them.
    pub kept: Vec<Duration>,
    /// How many there were.
    pub count: u32,
}

impl Default for Timer {
    /// From 4 ms to 18 hours.
    fn default() -> Self {
        Self { histogram: Histogram::new(exponential_buckets(0.004, 4.0, 13)), recent: Mutex::default() }
    }
}

impl Timer {
    /// Counts one.
    pub fn observe(&self, duration: Duration) {
        self.histogram.observe(duration.as_secs_f64());
        let mut recent = self.recent.lock().expect(UNPOISONED);
        recent.count = recent.count.saturating_add(1);
        if recent.kept.len() < SAMPLES_MAX {
            recent.kept.push(duration);
        }
    }

    /// Those since the last call.
    pub fn take(&self) -> Samples {
        std::mem::take(&mut self.recent.lock().expect(UNPOISONED))
    }
}
