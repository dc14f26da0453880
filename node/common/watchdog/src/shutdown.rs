//! Tracks whether the process is shutting down, and the exit code to use if the watchdog must force the exit.

use std::{
    ffi::c_int,
    fs, io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
};

use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    flag,
};

use super::EXIT_FROZEN;

/// The signals that stop the process. SIGHUP is included unless it was ignored at startup, as under `nohup`. Call this
/// before installing any signal handler.
#[must_use]
pub fn signals() -> Vec<c_int> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    [SIGTERM, SIGINT, SIGHUP].into_iter().filter(|signal| *signal != SIGHUP || !ignores(&status, *signal)).collect()
}

/// Whether a process ignores `signal`, according to the text of its `/proc/PID/status` file (proc(5)).
fn ignores(status: &str, signal: c_int) -> bool {
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    ignored.is_some_and(|ignored| ignored >> (signal - 1) & 1 == 1)
}

/// A handle that starts the watchdog's shutdown deadline (see [`super::Timeouts`]). Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Shutdown {
    signalled: Arc<AtomicBool>,
    /// The exit code of a shutdown that the process started itself, or 0.
    code: Arc<AtomicU8>,
}

impl Shutdown {
    /// Installs handlers for these [`signals`]. The first signal starts a graceful shutdown. A second signal kills the
    /// process at once, through the default action.
    ///
    /// # Errors
    /// A handler cannot be installed.
    pub fn install(&self, signals: &[c_int]) -> io::Result<()> {
        for &signal in signals {
            // The order matters: the first handler must see the flag before the second one sets it.
            flag::register_conditional_default(signal, self.signalled.clone())?;
            flag::register(signal, self.signalled.clone())?;
        }
        Ok(())
    }

    /// Records that the process is exiting with `code`. The watchdog uses the same code if it must force the exit.
    pub fn begin(&self, code: u8) {
        let _first = self.code.compare_exchange(0, code.max(1), Ordering::Relaxed, Ordering::Relaxed);
    }

    /// The exit code for a forced exit, or `None` if no shutdown is in progress.
    pub(super) fn code(&self) -> Option<u8> {
        match self.code.load(Ordering::Relaxed) {
            0 => self.signalled.load(Ordering::Relaxed).then_some(EXIT_FROZEN),
            code => Some(code),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_sighup_is_detected() {
        let status = "Name:\tx\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\nSigCgt:\t00000001800004c8\n";
        assert!(ignores(status, SIGHUP) && !ignores(status, SIGTERM) && !ignores("", SIGHUP));
    }
}
