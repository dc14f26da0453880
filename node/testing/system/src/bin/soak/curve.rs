//! Detects memory growth by comparing the medians of the last two thirds of a run. The first third is ignored, because
//! logs, caches and the allocator are still filling up.

/// The largest increase of the median that does not count as growth. The medians vary by this much as listeners come
/// and go.
const TOLERATED_MIB: f64 = 12.0;
/// The most resident memory that an idle node may keep: half the memory of the smallest supported server.
const LEFT_MIB_MAX: f64 = 256.0;

/// The result of a run, in MiB.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Verdict {
    /// The median of the second third.
    pub(crate) before: f64,
    /// The median of the last third.
    pub(crate) after: f64,
    /// Resident memory after all clients have left.
    pub(crate) left: f64,
}

impl Verdict {
    /// Evaluates evenly spaced samples. Returns `None` if there are too few.
    pub(crate) fn of(samples: &[f64], left: f64) -> Option<Self> {
        let third = samples.len() / 3;
        let (before, after) = samples.get(third..)?.split_at_checked(third)?;
        Some(Self { before: median(before)?, after: median(after)?, left })
    }

    /// Describes the problem, or returns `None` if memory is stable.
    pub(crate) fn complaint(&self) -> Option<&'static str> {
        if self.after > self.before + TOLERATED_MIB {
            Some("memory grows")
        } else if self.left > LEFT_MIB_MAX {
            Some("the idle node keeps too much memory")
        } else {
            None
        }
    }
}

fn median(samples: &[f64]) -> Option<f64> {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warm_up_is_flat_and_steady_growth_is_not() {
        let flat = |curve: fn(f64) -> f64| {
            let samples: Vec<_> = (0..120).map(|at| curve(f64::from(at))).collect();
            Verdict::of(&samples, 100.0).unwrap().complaint().is_none()
        };
        assert!(flat(|at| 100.0 - 60.0 / (1.0 + at)));
        assert!(flat(|at| if at as i64 % 7 == 0 { 130.0 } else { 100.0 }), "it goes up and down");
        // Four MiB a minute, over ten minutes.
        assert!(!flat(|at| 60.0 + at / 3.0));
        assert!(Verdict::of(&[800.0; 9], 800.0).unwrap().complaint().unwrap().contains("keeps"));
        assert_eq!(Verdict::of(&[1.0, 2.0], 1.0), None);
    }
}
