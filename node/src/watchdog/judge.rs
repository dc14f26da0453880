//! Decides from periodic samples whether the runtime is frozen. No IO.

use std::time::Duration;

/// A worker thread's progress counters. They do not change while the thread is inside one task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Turn {
    /// How often the thread has parked and unparked. Odd while it is parked.
    pub(super) parks: u64,
    /// Total busy time, which tokio updates every few dozen tasks.
    pub(super) busy: Duration,
}

/// The kernel's state of a thread that is inside a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doing {
    /// Sleeping on a lock or another event.
    Waits,
    /// Running, or waiting for a CPU.
    Computes,
    /// Waiting for a disk, or stopped. This may pass, and exiting would not help.
    Held,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Tasks are running.
    Runs,
    /// Some tasks are delayed.
    Late,
    /// Some or all tasks are permanently stuck. The text completes a sentence that starts with "this process".
    Frozen(String),
}

#[derive(Debug, Default)]
struct Worker {
    turn: Turn,
    /// Consecutive checks at which the thread slept inside the same task.
    waited: u32,
    /// Checks at which the thread was running inside the same task.
    computed: u32,
}

/// Keeps the history of earlier checks.
#[derive(Debug)]
pub(super) struct Judge {
    frozen: u32,
    computing: u32,
    beats: u64,
    silent: u32,
    workers: Vec<Worker>,
}

impl Judge {
    /// `frozen` and `computing` are the numbers of checks after which a blocked or a busy thread counts as stuck.
    pub(super) fn new(frozen: u32, computing: u32) -> Self {
        Self { frozen, computing, beats: 0, silent: 0, workers: Vec::new() }
    }

    /// Runs one check, given the heartbeat count, each worker's progress and each worker's kernel state.
    pub(super) fn look(&mut self, beats: u64, turns: &[Turn], doing: impl Fn(usize) -> Doing) -> Verdict {
        self.workers.resize_with(turns.len(), Worker::default);
        for (number, (worker, turn)) in self.workers.iter_mut().zip(turns).enumerate() {
            if worker.turn != *turn || turn.parks % 2 == 1 {
                *worker = Worker { turn: *turn, ..Worker::default() };
                continue;
            }
            match doing(number) {
                Doing::Waits => worker.waited += 1,
                Doing::Computes => (worker.waited, worker.computed) = (0, worker.computed + 1),
                Doing::Held => {}
            }
        }
        if self.beats != beats {
            (self.beats, self.silent) = (beats, 0);
        } else if !(0..turns.len()).any(|number| doing(number) == Doing::Computes) {
            // A thread that is running or waiting for a CPU may still reach the heartbeat task.
            self.silent += 1;
        }
        self.verdict()
    }

    fn verdict(&self) -> Verdict {
        let found = |is_it: &dyn Fn(&Worker) -> bool| self.workers.iter().position(is_it);
        if let Some(number) = found(&|worker| worker.waited >= self.frozen) {
            return Verdict::Frozen(format!(
                "is frozen: thread {number} of its runtime is blocked inside a task, on a lock that is never released or \
                an event that never happens"
            ));
        }
        if let Some(number) = found(&|worker| worker.computed >= self.computing) {
            return Verdict::Frozen(format!(
                "is frozen: thread {number} of its runtime is stuck in a task that never yields"
            ));
        }
        if self.silent >= self.frozen {
            return Verdict::Frozen("is frozen: its runtime runs no tasks".into());
        }
        let late = self.silent > 1 || found(&|worker| worker.waited > 1).is_some();
        if late { Verdict::Late } else { Verdict::Runs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: Turn = Turn { parks: 1, busy: Duration::ZERO };
    const WITHIN: Turn = Turn { parks: 2, busy: Duration::ZERO };

    /// The first of 100 checks at which a runtime with two workers is found frozen.
    fn frozen_at(beats: bool, turns: impl Fn(u32) -> [Turn; 2], doing: impl Fn(u32) -> Doing) -> Option<u32> {
        let mut judge = Judge::new(20, 60);
        (1..=100).find(|look| {
            let beat = if beats { u64::from(*look) } else { 0 };
            matches!(judge.look(beat, &turns(*look), |_| doing(*look)), Verdict::Frozen(_))
        })
    }

    #[test]
    fn one_thread_that_waits_within_a_task_is_enough() {
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| Doing::Waits), Some(21));
        assert_eq!(frozen_at(true, |_| [IDLE, IDLE], |_| Doing::Waits), None, "idle threads sleep");
        let busy = |look| [Turn { parks: 2, busy: Duration::from_secs(u64::from(look)) }, IDLE];
        assert_eq!(frozen_at(true, busy, |_| Doing::Waits), None, "a busy thread is still finishing tasks");
    }

    #[test]
    fn a_runtime_that_does_not_serve_time_is_frozen_though_its_threads_sleep() {
        assert_eq!(frozen_at(false, |_| [IDLE, IDLE], |_| Doing::Waits), Some(20));
    }

    #[test]
    fn who_computes_has_more_time_and_who_waits_for_a_disk_has_all_of_it() {
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| Doing::Computes), Some(61));
        assert_eq!(frozen_at(false, |_| [WITHIN, WITHIN], |_| Doing::Computes), Some(61));
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| Doing::Held), None);
        assert_eq!(frozen_at(false, |_| [WITHIN, WITHIN], |_| Doing::Held), Some(20), "unless no task runs at all");
        let by_turns = |look| if look % 10 == 0 { Doing::Computes } else { Doing::Waits };
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], by_turns), None, "slow progress is not a freeze");
    }

    #[test]
    fn a_moment_is_late_and_no_more() {
        let mut judge = Judge::new(20, 60);
        let mut look = |beats| judge.look(beats, &[IDLE], |_| Doing::Waits);
        assert_eq!([look(1), look(1), look(1), look(2)], [Verdict::Runs, Verdict::Runs, Verdict::Late, Verdict::Runs]);
    }
}

//~ Turn>WorkerProgress Doing>ThreadState Waits>Sleeping Computes>Running Held>Suspended Runs>Healthy Judge>FreezeDetector judge>detector look>check silent>missed_beats who_computes_has_more_time_and_who_waits_for_a_disk_has_all_of_it>busy_thread_gets_longer_and_disk_wait_is_unlimited a_moment_is_late_and_no_more>short_delay_is_only_late a_runtime_that_does_not_serve_time_is_frozen_though_its_threads_sleep>runtime_without_heartbeats_is_frozen
