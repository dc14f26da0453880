//! For tests that need something a machine may lack: root, FUSE, a program.
//!
//! Rust's test harness cannot skip a test at run time. Such a test calls [`skip`] and returns. `scripts/test` then lists it as
//! skipped instead of passed.

use std::{env, fmt::Display, io::Write as _};

/// Reports that the calling test, or a part of it, cannot run here.
///
/// # Panics
/// When the environment variable `CI` is set and not empty.
#[track_caller]
pub fn skip(reason: impl Display) {
    let in_ci = env::var_os("CI").is_some_and(|value| !value.is_empty());
    assert!(!in_ci, "this test cannot run here, and CI allows no skips: {reason}");
    report(reason);
}

fn report(reason: impl Display) {
    // `cargo test` hides what a passing test prints with `eprintln!`.
    writeln!(std::io::stderr(), "\nSKIPPED: {reason}").expect("standard error is open");
}

fn is_installed(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(program).is_file())
}

/// Like [`require_program`], for a program that `scripts/test` installs from conda-forge. On a machine without
/// micromamba, the skip is allowed even in CI.
#[must_use]
#[track_caller]
pub fn require_conda_program(program: &str) -> bool {
    if is_installed(program) || is_installed("micromamba") {
        return require_program(program);
    }
    report(format_args!("{program} needs micromamba (optional)"));
    false
}

/// Whether `program` is in `PATH`. Calls [`skip`] if it is not.
#[must_use]
#[track_caller]
pub fn require_program(program: &str) -> bool {
    let found = is_installed(program);
    if !found {
        skip(format_args!("{program} is not installed"));
    }
    found
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Output};

    use super::*;

    const PROGRAM: &str = "AUTORADIO_REQUIRED_PROGRAM";

    /// Runs the test below in a process with its own environment.
    fn require_in_child(program: &str, ci: &str) -> Output {
        let mut child = Command::new(env::current_exe().unwrap());
        child.args(["--exact", "tests::missing_program_is_reported_and_fails_in_ci"]);
        child.envs([(PROGRAM, program), ("CI", ci)]).output().unwrap()
    }

    #[test]
    fn missing_program_is_reported_and_fails_in_ci() {
        if let Ok(program) = env::var(PROGRAM) {
            assert_eq!(require_program(&program), program == "sh");
            return;
        }
        let present = require_in_child("sh", "1");
        assert!(present.status.success() && present.stderr.is_empty(), "{present:?}");
        let by_hand = require_in_child("no-such-program", "");
        assert!(by_hand.status.success(), "{by_hand:?}");
        assert_eq!(by_hand.stderr, b"\nSKIPPED: no-such-program is not installed\n");
        let in_ci = require_in_child("no-such-program", "1");
        assert!(!in_ci.status.success(), "{in_ci:?}");
        assert!(String::from_utf8_lossy(&in_ci.stdout).contains("CI allows no skips"), "{in_ci:?}");
    }
}
