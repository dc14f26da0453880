//! Decides a node's cluster time. The time runs on by itself, and only a majority of agreeing clocks can move it.

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    ClusterView,
    deadline::REVIEW_INTERVAL,
    nodes::{
        clocks::{SKEW_MAX_MS, SKEW_WARNING_MS, agreed_ms},
        eligibility::{LIVENESS_TIMEOUT_MS, alive_report},
    },
};

/// A node keeps its own time if the time that it follows is this close. The difference is then mostly the report's delay.
const DELAY_MAX_MS: u64 = 2_000;
/// More updates than one report can take part in. With jitter, there are up to two updates per review interval.
const STEP_BACK_UPDATES: usize = 2 * (LIVENESS_TIMEOUT_MS as u128 / REVIEW_INTERVAL.as_millis() + 1) as usize;

/// A node's cluster time, and how much weight it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunningTime {
    /// The time in milliseconds since 1970.
    pub now_ms: u64,
    /// Grows whenever a majority of clocks confirms the time, and is passed on with the time. It is 0 while the time is
    /// only the node's own clock.
    pub confirmations: u64,
    /// How long the node has kept a time.
    pub age_ms: u64,
}

impl RunningTime {
    /// The most recently confirmed time has the most weight, and then the time of the oldest node.
    fn weight(self) -> (u64, u64) {
        (self.confirmations, self.age_ms)
    }

    /// The current time of a node; `None` if the node is unreachable.
    #[must_use]
    pub fn of(view: &ClusterView, node: NodeId) -> Option<Self> {
        let report = alive_report(view, node)?;
        let time = report.load.cluster_time?;
        let [now_ms, age_ms] = [time.now_ms, time.age_ms].map(|ms| ms.saturating_add(report.age_ms));
        Some(Self { now_ms, age_ms, ..time })
    }

    /// Adopts the time with the most weight. A node that has just started thereby takes over the cluster's time.
    #[must_use]
    pub fn follow(self, own_clock_ms: u64, others: impl IntoIterator<Item = Self>) -> Self {
        match others.into_iter().max_by_key(|other| other.weight()).filter(|best| best.weight() > self.weight()) {
            Some(best) => Self {
                now_ms: if best.now_ms.abs_diff(self.now_ms) > DELAY_MAX_MS { best.now_ms } else { self.now_ms },
                // The time must outlive the node that it came from.
                confirmations: best.confirmations.max(1),
                ..self
            },
            None if self.confirmations == 0 => Self { now_ms: own_clock_ms, ..self },
            None => self,
        }
    }

    /// Moves the time just far enough that no majority of the voters' clocks is ahead of it or behind it, provided that
    /// a majority agrees. A missing reading can only shrink such a majority, so a node's death never moves the time.
    #[must_use]
    pub fn vote(self, readings_ms: &[u64], voters: usize) -> Self {
        let Some(agreed_ms) = agreed_ms(readings_ms, voters) else { return self };
        let (mut readings, majority) = (readings_ms.to_vec(), voters / 2 + 1);
        readings.sort_unstable();
        if readings.windows(majority).any(|some| some[majority - 1] - some[0] < SKEW_WARNING_MS) {
            let now_ms = self.now_ms.max(readings[readings.len() - majority]).min(readings[majority - 1]);
            return Self { now_ms, confirmations: self.confirmations.saturating_add(1), ..self };
        }
        // Certificates are dated by this time, and tolerate no larger error.
        if self.now_ms.abs_diff(agreed_ms) > SKEW_MAX_MS { Self { now_ms: agreed_ms, ..self } } else { self }
    }
}

/// Keeps late reports from setting the time back. After a pause or a partition, all other clocks briefly seem slow.
#[derive(Clone, Copy, Debug, Default)]
pub struct StepBackFilter {
    /// How far each of the last updates would have set the time back.
    steps_ms: [u64; STEP_BACK_UPDATES],
}

impl StepBackFilter {
    /// Limits an update from `current` to `next`. The node's own clock is never late, so the time goes back to it at
    /// once. It goes further only as far as all recent updates agree.
    pub fn apply(&mut self, current: RunningTime, next: RunningTime, own_clock_ms: u64) -> RunningTime {
        let trusted_ms = if current.confirmations == 0 { 0 } else { current.now_ms.min(own_clock_ms) };
        self.steps_ms.rotate_right(1);
        self.steps_ms[0] = trusted_ms.saturating_sub(next.now_ms);
        let agreed_ms = self.steps_ms.into_iter().min().unwrap_or(0);
        self.steps_ms = self.steps_ms.map(|step_ms| step_ms - agreed_ms);
        let withheld_ms = self.steps_ms[0];
        // A disputed time gains no weight, or other nodes would adopt it.
        RunningTime { now_ms: next.now_ms + withheld_ms, ..if withheld_ms > DELAY_MAX_MS { current } else { next } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000_000;
    const HOUR: i64 = 3_600_000;

    /// Each voter's clock error, and its time while it runs. The true time stands still.
    struct Cluster(Vec<(i64, Option<RunningTime>)>);

    impl Cluster {
        fn of(voters: usize) -> Self {
            let mut cluster = Self(vec![(0, None); voters]);
            (0..voters).for_each(|node| cluster.boot(node, 0));
            cluster
        }

        fn boot(&mut self, node: usize, error_ms: i64) {
            let now_ms = (NOW + error_ms).unsigned_abs();
            self.0[node].1 = Some(RunningTime { now_ms, ..RunningTime::default() });
            self.set_clock(node, error_ms);
        }

        fn kill(&mut self, node: usize) {
            self.0[node].1 = None;
            self.run();
        }

        fn set_clock(&mut self, node: usize, error_ms: i64) {
            self.0[node].0 = error_ms;
            self.run();
        }

        fn run(&mut self) {
            let voters = self.0.len();
            for _ in 0..5 {
                let alive =
                    self.0.iter().filter_map(|(error_ms, time)| Some(((NOW + error_ms).unsigned_abs(), (*time)?)));
                let (readings, times): (Vec<_>, Vec<_>) = alive.unzip();
                for (error_ms, time) in &mut self.0 {
                    let Some(time) = time else { continue };
                    *time = time.follow((NOW + *error_ms).unsigned_abs(), times.clone()).vote(&readings, voters);
                    time.age_ms += 1_000;
                }
            }
        }

        #[track_caller]
        fn assert_error(&self, error_ms: i64) {
            for time in self.0.iter().filter_map(|(_, time)| *time) {
                assert_eq!(time.now_ms.cast_signed() - NOW, error_ms, "{:?}", self.0);
            }
        }
    }

    #[test]
    fn one_wrong_clock_never_moves_the_time_whichever_nodes_die() {
        for voters in 2..=5 {
            for error_ms in [40_000, HOUR, -HOUR, 2_000 * HOUR] {
                for (is_reboot, first_dead) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
                    let mut cluster = Cluster::of(voters);
                    if is_reboot {
                        cluster.kill(0);
                        cluster.boot(0, error_ms);
                    }
                    cluster.set_clock(0, error_ms);
                    for node in first_dead..voters {
                        cluster.assert_error(0);
                        cluster.kill(node);
                    }
                    cluster.assert_error(0);
                }
            }
        }
    }

    #[test]
    fn time_moves_only_when_a_majority_of_clocks_is_set() {
        for voters in 1..=5 {
            let mut cluster = Cluster::of(voters);
            for node in 0..voters {
                cluster.set_clock(node, HOUR);
                cluster.assert_error(if node >= voters / 2 { HOUR } else { 0 });
            }
        }
    }

    #[test]
    fn clocks_that_all_differ_leave_the_time_running() {
        let mut cluster = Cluster::of(3);
        cluster.boot(1, HOUR);
        cluster.boot(2, 2 * HOUR);
        cluster.kill(0);
        cluster.assert_error(0);
    }

    #[test]
    fn without_a_majority_the_first_node_sets_the_time_and_others_keep_it() {
        let mut cluster = Cluster(vec![(0, None); 5]);
        cluster.boot(3, HOUR);
        cluster.set_clock(3, 0);
        cluster.boot(0, -HOUR);
        cluster.assert_error(0);
        cluster.kill(3);
        cluster.assert_error(0);
    }

    #[test]
    fn confirmed_time_outweighs_an_older_nodes_own_clock() {
        let confirmed = RunningTime { now_ms: 5_000, confirmations: 9, age_ms: 1_000 };
        let isolated = RunningTime { now_ms: 90_000, confirmations: 0, age_ms: 80_000 };
        assert_eq!(confirmed.follow(5_000, [isolated]), confirmed);
        assert_eq!(isolated.follow(90_000, [confirmed]).now_ms, 5_000);
    }

    #[test]
    fn time_stays_within_a_day_of_roughly_agreeing_clocks() {
        let mut cluster = Cluster::of(2);
        cluster.set_clock(0, 100 * HOUR);
        cluster.set_clock(1, 102 * HOUR);
        cluster.assert_error(101 * HOUR);
    }

    /// The time after each update on one of three nodes, whose time starts at 100 s.
    fn filtered_s<const N: usize>(confirmations: u64, own_s: u64, others_s: [u64; N]) -> [u64; N] {
        let (mut filter, mut time) =
            (StepBackFilter::default(), RunningTime { now_ms: 100_000, confirmations, age_ms: 0 });
        others_s.map(|other_s| {
            time = filter.apply(time, time.vote(&[own_s, other_s, other_s].map(|s| s * 1_000), 3), own_s * 1_000);
            time.now_ms / 1_000
        })
    }

    #[test]
    fn late_reports_do_not_set_the_time_back() {
        assert_eq!(filtered_s(1, 100, [80, 96, 96, 96, 96, 100, 99]), [100; 7]);
    }

    #[test]
    fn time_follows_a_majority_that_stays_behind() {
        assert_eq!(filtered_s(1, 100, [90, 90, 90, 90, 90, 90, 90, 70, 90])[6..], [100, 90, 90]);
        assert_eq!([filtered_s(1, 90, [90]), filtered_s(0, 100, [90]), filtered_s(1, 100, [110])], [[90], [90], [110]]);
    }
}
