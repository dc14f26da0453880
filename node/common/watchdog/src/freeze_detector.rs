//! Decides from periodic samples whether the runtime is frozen. No IO.

use std::time::Duration;

/// A worker thread's progress counters. They do not change while the thread is inside one task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct WorkerProgress {
    /// How often the thread has parked and unparked. Odd while it is parked.
    pub(super) parks: u64,
    /// Total busy time, which tokio updates every few dozen tasks.
    pub(super) busy: Duration,
}

/// The kernel's state of a thread that is inside a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ThreadState {
    /// Sleeping on a lock or another event.
    Sleeping,
    /// Running, or waiting for a CPU.
    Running,
    /// The thread is waiting for disk I/O or has been stopped. This state may be temporary, and exiting the process
    /// would not help.
    Suspended,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Tasks are running.
    Healthy,
    /// Some tasks are delayed.
    Late,
    /// Some or all tasks are permanently stuck. The text completes a sentence that starts with "this process".
    Frozen(String),
}

#[derive(Debug, Default)]
struct Worker {
    turn: WorkerProgress,
    /// Number of consecutive checks that found the thread sleeping inside the same task.
    waited: u32,
    /// Number of checks that found the thread running inside the same task.
    computed: u32,
}

/// Detects a frozen runtime by comparing each check with earlier checks.
#[derive(Debug)]
pub(super) struct FreezeDetector {
    frozen: u32,
    computing: u32,
    beats: u64,
    missed_beats: u32,
    workers: Vec<Worker>,
}

impl FreezeDetector {
    /// A blocked thread counts as stuck after `frozen` checks, and a busy thread after `computing` checks.
    pub(super) fn new(frozen: u32, computing: u32) -> Self {
        Self { frozen, computing, beats: 0, missed_beats: 0, workers: Vec::new() }
    }

    /// Runs one check, given the heartbeat count, each worker's progress and each worker's kernel state.
    pub(super) fn check(
        &mut self,
        beats: u64,
        turns: &[WorkerProgress],
        doing: impl Fn(usize) -> ThreadState,
    ) -> Verdict {
        self.workers.resize_with(turns.len(), Worker::default);
        for (number, (worker, turn)) in self.workers.iter_mut().zip(turns).enumerate() {
            if worker.turn != *turn || turn.parks % 2 == 1 {
                *worker = Worker { turn: *turn, ..Worker::default() };
                continue;
            }
            match doing(number) {
                ThreadState::Sleeping => worker.waited += 1,
                ThreadState::Running => (worker.waited, worker.computed) = (0, worker.computed + 1),
                ThreadState::Suspended => {}
            }
        }
        if self.beats != beats {
            (self.beats, self.missed_beats) = (beats, 0);
        } else if !(0..turns.len()).any(|number| doing(number) == ThreadState::Running) {
            // Count a missed heartbeat only if no thread is runnable. A runnable thread may still get to the heartbeat
            // task.
            self.missed_beats += 1;
        }
        self.verdict()
    }

    fn verdict(&self) -> Verdict {
        let found = |is_it: &dyn Fn(&Worker) -> bool| self.workers.iter().position(is_it);
        if let Some(number) = found(&|worker| worker.waited >= self.frozen) {
            return Verdict::Frozen(format!(
                "is frozen: thread {number} of its runtime is blocked inside a task, waiting for a lock that is \
                 never released or an event that never happens"
            ));
        }
        if let Some(number) = found(&|worker| worker.computed >= self.computing) {
            return Verdict::Frozen(format!(
                "is frozen: thread {number} of its runtime is stuck in a task that never yields"
            ));
        }
        if self.missed_beats >= self.frozen {
            return Verdict::Frozen("is frozen: its async runtime has stopped running tasks".into());
        }
        let late = self.missed_beats > 1 || found(&|worker| worker.waited > 1).is_some();
        if late { Verdict::Late } else { Verdict::Healthy }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: WorkerProgress = WorkerProgress { parks: 1, busy: Duration::ZERO };
    const WITHIN: WorkerProgress = WorkerProgress { parks: 2, busy: Duration::ZERO };

    /// Runs 100 checks on a runtime with two workers, and returns the first check that finds it frozen.
    fn frozen_at(
        beats: bool,
        turns: impl Fn(u32) -> [WorkerProgress; 2],
        doing: impl Fn(u32) -> ThreadState,
    ) -> Option<u32> {
        let mut detector = FreezeDetector::new(20, 60);
        (1..=100).find(|check| {
            let beat = if beats { u64::from(*check) } else { 0 };
            matches!(detector.check(beat, &turns(*check), |_| doing(*check)), Verdict::Frozen(_))
        })
    }

    #[test]
    fn one_thread_that_waits_within_a_task_is_enough() {
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| ThreadState::Sleeping), Some(21));
        assert_eq!(frozen_at(true, |_| [IDLE, IDLE], |_| ThreadState::Sleeping), None, "idle threads sleep");
        let busy = |check| [WorkerProgress { parks: 2, busy: Duration::from_secs(u64::from(check)) }, IDLE];
        assert_eq!(frozen_at(true, busy, |_| ThreadState::Sleeping), None, "a busy thread is still finishing tasks");
    }

    #[test]
    fn runtime_without_heartbeats_is_frozen() {
        assert_eq!(frozen_at(false, |_| [IDLE, IDLE], |_| ThreadState::Sleeping), Some(20));
    }

    #[test]
    fn busy_thread_gets_longer_and_disk_wait_is_unlimited() {
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| ThreadState::Running), Some(61));
        assert_eq!(frozen_at(false, |_| [WITHIN, WITHIN], |_| ThreadState::Running), Some(61));
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], |_| ThreadState::Suspended), None);
        assert_eq!(
            frozen_at(false, |_| [WITHIN, WITHIN], |_| ThreadState::Suspended),
            Some(20),
            "unless no task runs at all"
        );
        let by_turns = |check| if check % 10 == 0 { ThreadState::Running } else { ThreadState::Sleeping };
        assert_eq!(frozen_at(true, |_| [WITHIN, IDLE], by_turns), None, "slow progress is not a freeze");
    }

    #[test]
    fn short_delay_is_only_late() {
        let mut detector = FreezeDetector::new(20, 60);
        let mut check = |beats| detector.check(beats, &[IDLE], |_| ThreadState::Sleeping);
        assert_eq!(
            [check(1), check(1), check(1), check(2)],
            [Verdict::Healthy, Verdict::Healthy, Verdict::Late, Verdict::Healthy]
        );
    }
}
