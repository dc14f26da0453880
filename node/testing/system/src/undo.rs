//! Cleaning up after a test, however it ends.
//!
//! A test that times out is killed without running destructors. Its nodes and encoders would keep running and make
//! later tests time out too.

use std::{
    ffi::OsStr,
    os::unix::process::CommandExt,
    process::{Child, Command, Stdio},
};

/// A shell script that runs when this is dropped, or when this process dies.
#[derive(Debug)]
pub(crate) struct Undo(Child);

impl Undo {
    /// `arguments` are the script's `$1` and so on.
    pub(crate) fn by(script: &str, arguments: &[&OsStr]) -> Self {
        // The shell waits until its input closes, which happens when this process dies. The shell needs its own process
        // group, because the test's process group is killed as a whole.
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("read -r _; {script}"), "undo"]).args(arguments).process_group(0);
        // Discard the output, because the test runner may have exited by then.
        Self(shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("sh runs"))
    }

    /// Runs the script unless it has already run, and waits for it.
    pub(crate) fn run(&mut self) {
        if self.0.stdin.take().is_none() {
            return;
        }
        match self.0.wait() {
            Ok(status) if status.success() => {}
            ended => eprintln!("cleanup failed, so processes of this test may be left: {ended:?}"),
        }
    }
}

impl Drop for Undo {
    fn drop(&mut self) {
        self.run();
    }
}
