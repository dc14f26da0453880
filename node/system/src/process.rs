//! What the system says of a process that runs, and is told of it.

/// Its resident memory, in KiB.
///
/// # Panics
/// When there is no such process.
#[must_use]
pub fn resident_kib(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the process lives");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("proc(5)");
    line.split_whitespace().nth(1).and_then(|number| number.parse().ok()).expect("proc(5)")
}

/// How many files it has open.
#[must_use]
pub fn open_files(pid: u32) -> usize {
    std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count)
}

/// Lets this thread, and all that it starts, go before the tests beside it: for tests whose nodes must keep their leader and leases.
pub fn go_first() {
    if let Err(error) = rustix::process::setpriority_process(None, -15) {
        println!("the test runs without a higher priority: {error}");
    }
}
