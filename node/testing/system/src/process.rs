//! Reads the resource usage of processes, and sets the test's priority.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

/// A reading of the CPU time of each thread of a process. The counter of the whole process only has a resolution of
/// 10 ms. A thread that ends before the next reading is not counted.
pub struct CpuTime {
    pid: u32,
    thread_ns: BTreeMap<PathBuf, u64>,
}

impl CpuTime {
    /// # Panics
    /// When there is no such process.
    #[must_use]
    pub fn of(pid: u32) -> Self {
        let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the process lives").flatten();
        let ns =
            |thread: &Path| std::fs::read_to_string(thread.join("schedstat")).ok()?.split(' ').next()?.parse().ok();
        Self { pid, thread_ns: threads.filter_map(|thread| Some((thread.path(), ns(&thread.path())?))).collect() }
    }

    /// The CPU seconds used since this reading.
    #[must_use]
    pub fn since_s(&self) -> f64 {
        let more = |(thread, ns): (PathBuf, u64)| ns.saturating_sub(self.thread_ns.get(&thread).copied().unwrap_or(0));
        Duration::from_nanos(Self::of(self.pid).thread_ns.into_iter().map(more).sum()).as_secs_f64()
    }
}

/// The resident memory of a process, in KiB.
///
/// # Panics
/// When there is no such process.
#[must_use]
pub fn resident_kib(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the process lives");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("proc(5)");
    line.split_whitespace().nth(1).and_then(|number| number.parse().ok()).expect("proc(5)")
}

/// Raises the scheduling priority of this thread and its child processes above that of other tests. Use this in tests
/// whose nodes must not lose their leader or their leases for lack of CPU time.
pub fn raise_priority() {
    if let Err(error) = rustix::process::setpriority_process(None, -15) {
        println!("the test runs without a higher priority: {error}");
    }
}
