//! Raises the daemon's CPU priority above batch work.
//!
//! On an overloaded machine, every thread that handles audio or a write waits a few milliseconds for a core. With a
//! compiler running alongside, writes took two to three times as long.

use rustix::process::{getpriority_process, setpriority_process};

/// The nice value: above interactive programs, below essential system services.
const NICE: i32 = -10;

/// Raises the priority of this thread and of threads started later, so call it first. Icecast and liquidsoap carry the
/// same audio and inherit the priority. A nice value set by the operator (`nice`, systemd's `Nice=`) is kept.
pub fn raise() {
    if getpriority_process(None) == Ok(0) {
        // Without permission, the daemon runs at normal priority.
        let _raised = setpriority_process(None, NICE);
    }
}
