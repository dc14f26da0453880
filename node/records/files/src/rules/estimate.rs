//! Estimates how long a backlog takes to clear.

/// Follows a backlog from its largest size.
#[derive(Clone, Copy, Debug, Default)]
pub struct Estimate {
    /// The largest size, and the uptime at which the backlog was first that large.
    peak: (u64, u64),
}

impl Estimate {
    /// Takes the current size, and returns the remaining time in seconds. `None` if the backlog is empty or has not
    /// shrunk yet.
    pub fn update(&mut self, backlog: u64, uptime_ms: u64) -> Option<u64> {
        let (peak, peak_ms) = self.peak;
        if backlog == 0 || backlog >= peak {
            // Progress shows in steps, so the first step began when the peak was first seen.
            self.peak = (backlog, if backlog == peak { peak_ms } else { uptime_ms });
            return None;
        }
        let remaining_ms =
            u128::from(uptime_ms.saturating_sub(peak_ms)) * u128::from(backlog) / u128::from(peak - backlog);
        u64::try_from(remaining_ms.div_ceil(1_000)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimate_follows_the_rate_since_the_peak() {
        let mut estimate = Estimate::default();
        let times = [(100, 0), (100, 5), (75, 10), (50, 20), (0, 30), (10, 40), (5, 42)];
        let seconds = times.map(|(backlog, at_s)| estimate.update(backlog, at_s * 1_000));
        assert_eq!(seconds, [None, None, Some(30), Some(20), None, None, Some(2)]);
    }
}
