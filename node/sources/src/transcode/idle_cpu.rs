//! Measures the machine's idle CPU.

use std::fs;

/// The CPU time since boot, in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CpuTicks {
    idle: u64,
    total: u64,
}

impl CpuTicks {
    /// Reads the current counters. `None` if `/proc/stat` is unavailable.
    pub(super) fn now() -> Option<Self> {
        parse(&fs::read_to_string("/proc/stat").ok()?)
    }

    /// The percentage of CPU time that was idle since `before`.
    pub(super) fn idle_percent_since(self, before: Self) -> u8 {
        let (idle, total) = (self.idle.saturating_sub(before.idle), self.total.saturating_sub(before.total));
        u8::try_from(idle.saturating_mul(100).checked_div(total).unwrap_or(0).min(100)).unwrap_or(100)
    }
}

/// Parses `/proc/stat`. Its first line lists user, nice, system, idle, iowait and further counters.
fn parse(stat: &str) -> Option<CpuTicks> {
    let numbers = stat.lines().next()?.strip_prefix("cpu ")?.split_ascii_whitespace();
    let numbers: Vec<u64> = numbers.map_while(|number| number.parse().ok()).take(8).collect();
    let idle = numbers.get(3)? + numbers.get(4)?;
    Some(CpuTicks { idle, total: numbers.iter().sum() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_is_a_share_of_the_time_between() {
        let before = parse("cpu  100 0 50 800 50 0 0 0 0 0\ncpu0 1 2 3 4 5\n").unwrap();
        let after = parse("cpu  150 0 75 860 65 0 0 0 0 0\n").unwrap();
        assert_eq!((after.idle_percent_since(before), before.idle_percent_since(before)), (50, 0));
        assert_eq!((parse(""), parse("cpu  1 2")), (None, None));
        assert!(CpuTicks::now().is_some());
    }
}
