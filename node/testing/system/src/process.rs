//! Reads the resource usage of processes, and sets the test's priority.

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

/// The number of files that a process has open.
#[must_use]
pub fn open_files(pid: u32) -> usize {
    std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count)
}

/// Raises the scheduling priority of this thread and its child processes above that of other tests. Use this in tests
/// whose nodes must not lose their leader or their leases for lack of CPU time.
pub fn raise_priority() {
    if let Err(error) = rustix::process::setpriority_process(None, -15) {
        println!("the test runs without a higher priority: {error}");
    }
}
