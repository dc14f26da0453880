//! Raises the daemon's CPU priority above batch work.
//!
//! On an overloaded machine, every thread that handles audio or a write waits a few milliseconds for a core. With a
//! compiler running alongside, writes took two to three times as long.

use rustix::process::{getpriority_process, setpriority_process};

/// The nice value. It gives the daemon a higher priority than interactive programs, but a lower one than essential
/// system services.
const NICE: i32 = -10;

/// Raises the priority of this thread and of all threads started later, so call it before starting any. Icecast and
/// liquidsoap inherit the priority, which they need because they carry the same audio. A nice value set by the operator
/// (`nice`, systemd's `Nice=`) is kept.
pub fn raise() {
    if getpriority_process(None) == Ok(0) {
        // Without permission, the daemon runs at normal priority.
        let _raised = setpriority_process(None, NICE);
    }
}
