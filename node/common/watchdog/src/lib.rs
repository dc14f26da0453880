//! A thread outside the runtime that exits the process when the runtime stops running tasks.
//!
//! A frozen process keeps its ports open, so its sources and listeners wait forever. A process that exits is noticed at
//! once and restarted. The same thread enforces the shutdown deadline ([`Shutdown`]) and pings systemd's watchdog while
//! the runtime is healthy.
//!
//! A deadlock blocks the worker threads one by one, and some tasks keep running as long as one worker is free. The
//! watchdog therefore checks every worker. It also checks a heartbeat task, which depends on the IO and timer drivers.
//! Timeouts are measured in checks instead of clock time, so that a stopped process or a suspended machine is not
//! mistaken for a freeze.
//!
//! Start with [`runtime`] and [`Timeouts`]. [`notify`] reports the state of the process to systemd.

mod forced_exit;
mod freeze_detector;
pub mod notify;
mod shutdown;
mod threads;

use std::{
    io,
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use autoradio_runtime::aligned;
use tokio::runtime::{Builder, Runtime, RuntimeMetrics};

pub use self::shutdown::{Shutdown, signals};
use self::{
    forced_exit::ExitReporter,
    freeze_detector::{FreezeDetector, Verdict, WorkerProgress},
    threads::Threads,
};

/// Exit code after the runtime froze or the shutdown timed out (`EX_TEMPFAIL`). systemd restarts the process.
pub const EXIT_FROZEN: u8 = 75;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Interval of the heartbeat task, which must run at least once between two checks.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);

/// The watchdog's timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// How long the runtime may go without running any task, and how long a worker may stay blocked inside one task.
    pub frozen: Duration,
    /// How long a worker may compute inside one task.
    pub computing: Duration,
    /// How long the shutdown may take.
    pub ending: Duration,
}

impl Timeouts {
    /// The daemon's timeouts. A task normally runs for milliseconds, so a task that blocks for ten seconds or computes
    /// for a minute is stuck. The shutdown's own timeouts add up to 13 seconds. After one more check and the final
    /// message, the process has exited within 15 seconds.
    pub const DEFAULT: Self = Self {
        frozen: Duration::from_secs(10),
        computing: Duration::from_secs(60),
        ending: Duration::from_millis(13_500),
    };
}

/// Builds a runtime monitored by the watchdog, and the handle that starts the shutdown deadline.
///
/// # Errors
/// A thread cannot be spawned.
pub fn runtime(timeouts: Timeouts) -> io::Result<(Runtime, Shutdown)> {
    let (threads, ending, beats) = (Threads::default(), Shutdown::default(), Arc::<AtomicU64>::default());
    let noted = threads.clone();
    let runtime = Builder::new_multi_thread().enable_all().on_thread_park(move || noted.register_current()).build()?;
    runtime.spawn(beat(beats.clone()));
    let mut watchdog = Watchdog {
        beats,
        runtime: runtime.metrics(),
        threads,
        ending: ending.clone(),
        exit_reporter: ExitReporter::prepare()?,
        timeouts,
        ping_interval: sd_notify::watchdog_enabled().map(|limit| limit / 4),
    };
    // The watchdog should never panic, but it must keep running if it does.
    let watch = move || while std::panic::catch_unwind(AssertUnwindSafe(|| watchdog.watch())).is_err() {};
    thread::Builder::new().name("watchdog".into()).spawn(watch)?;
    Ok((runtime, ending))
}

async fn beat(beats: Arc<AtomicU64>) {
    loop {
        aligned::sleep(HEARTBEAT_INTERVAL).await;
        beats.fetch_add(1, Ordering::Relaxed);
    }
}

/// The state of the watchdog thread. This thread waits only for its own timer, because anything else may be stuck, even
/// logging.
struct Watchdog {
    beats: Arc<AtomicU64>,
    runtime: RuntimeMetrics,
    threads: Threads,
    ending: Shutdown,
    exit_reporter: ExitReporter,
    timeouts: Timeouts,
    /// How often to ping systemd's watchdog, if that is enabled.
    ping_interval: Option<Duration>,
}

impl Watchdog {
    /// Runs checks until the process exits.
    fn watch(&mut self) {
        let checks =
            |limit: Duration| u32::try_from(limit.as_millis() / CHECK_INTERVAL.as_millis()).unwrap_or(u32::MAX);
        let mut detector = FreezeDetector::new(checks(self.timeouts.frozen), checks(self.timeouts.computing));
        let (mut ends_since, mut last_ping): (Option<Instant>, Option<Instant>) = (None, None);
        loop {
            thread::sleep(CHECK_INTERVAL);
            if let Some(code) = self.ending.code() {
                let since = *ends_since.get_or_insert_with(Instant::now);
                if since.elapsed() >= self.timeouts.ending {
                    self.end(code, "did not shut down in time");
                }
                continue;
            }
            let verdict = detector.check(self.beats.load(Ordering::Relaxed), &self.turns(), |n| self.threads.doing(n));
            match verdict {
                Verdict::Healthy => {
                    let is_due = |every| last_ping.is_none_or(|at| at.elapsed() >= every);
                    if self.ping_interval.is_some_and(is_due) {
                        last_ping = Some(Instant::now());
                        notify::alive();
                    }
                }
                Verdict::Late => {}
                // A debugger is attached, so leave the process for inspection.
                Verdict::Frozen(_) if threads::are_traced() => {}
                Verdict::Frozen(why) => self.end(EXIT_FROZEN, &why),
            }
        }
    }

    /// Samples each worker's progress.
    fn turns(&self) -> Vec<WorkerProgress> {
        let turn = |worker| WorkerProgress {
            parks: self.runtime.worker_park_unpark_count(worker),
            busy: self.runtime.worker_total_busy_duration(worker),
        };
        (0..self.runtime.num_workers()).map(turn).collect()
    }

    fn end(&self, code: u8, why: &str) -> ! {
        let (tasks, queued) = (self.runtime.num_alive_tasks(), self.runtime.global_queue_depth());
        self.exit_reporter.report(format!(
            "autoradio-node: this process {why}; it exits with code {code} and can be restarted. {tasks} tasks, \
             {queued} of them queued; its threads and their kernel wait channels:\n{}",
            self.threads.describe()
        ));
        // Skip all cleanup, which could block on whatever is stuck.
        signal_hook::low_level::exit(code.into())
    }
}
