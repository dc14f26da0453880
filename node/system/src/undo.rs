//! Cleaning up after a test, however it ends.
//!
//! A test that runs into its time limit is killed, and drops nothing. Its nodes and encoders would go on, slow down the tests after it, and
//! have those run into their limits too.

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
        // It waits for the end of its input, which only we hold; in a group of its own, since ours is killed as a whole.
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("read -r _; {script}"), "undo"]).args(arguments).process_group(0);
        // Whoever reads our output may be gone by then.
        Self(shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("sh runs"))
    }

    /// Runs it now, where it has not run yet, and waits for its end.
    pub(crate) fn run(&mut self) {
        if self.0.stdin.take().is_none() {
            return;
        }
        match self.0.wait() {
            Ok(status) if status.success() => {}
            ended => eprintln!("something of this test may be left: cleaning up ended with {ended:?}"),
        }
    }
}

impl Drop for Undo {
    fn drop(&mut self) {
        self.run();
    }
}
