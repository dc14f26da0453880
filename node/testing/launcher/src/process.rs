//! A child process that does not outlive its test.

use std::process::{Child, Command, ExitStatus};

use rustix::process::{Pid, Signal, kill_process};

use crate::{TIMEOUT, wait_until};

/// A child process. Dropping it kills the process.
#[derive(Debug)]
pub struct Process(pub Child);

impl Process {
    /// Starts `command`.
    #[must_use]
    pub fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().expect("the program starts"))
    }

    /// Sends a signal, and returns at once.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).expect("the process exists");
    }

    /// The exit status, or `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().expect("the process is our child")
    }

    /// Waits for the process to exit.
    pub fn wait_exit(&mut self) -> ExitStatus {
        wait_until("the process to exit", TIMEOUT, || self.status()).0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _gone = (self.0.kill(), self.0.wait());
    }
}
