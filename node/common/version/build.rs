//! Finds the commit of the build: `BUILD_COMMIT`, or for an optimized build the checkout's `HEAD`. Test builds ignore
//! the checkout, so that a commit does not rebuild the programs and their tests.

use std::{env, path::Path, process::Command};

const WORKSPACE: &str = "../../..";
const COMMIT_DIGITS: usize = 8;

/// The output of a git command, or `None` if git is missing or fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").current_dir(WORKSPACE).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn checkout_commit() -> Option<String> {
    // An unpacked source archive may lie within another repository.
    if env::var_os("PROFILE")? != "release" || !Path::new(WORKSPACE).join(".git").exists() {
        return None;
    }
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = Path::new(WORKSPACE).join(git(&["rev-parse", "--git-path", name])?);
        // Cargo would run this script in every build if a watched path were missing.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(&["rev-parse", "--verify", "HEAD"])
}

fn main() {
    println!("cargo::rerun-if-env-changed=BUILD_COMMIT");
    let given = env::var("BUILD_COMMIT").ok().filter(|commit| !commit.is_empty());
    let mut commit = given.or_else(checkout_commit).unwrap_or_default();
    if !commit.chars().all(|digit| digit.is_ascii_hexdigit()) {
        println!("cargo::error=BUILD_COMMIT={commit:?} is not a commit hash: use the output of git rev-parse HEAD");
        return;
    }
    commit.truncate(COMMIT_DIGITS);
    let suffix = if commit.is_empty() { String::new() } else { format!(" ({commit})") };
    println!("cargo::rustc-env=BUILD_COMMIT={commit}");
    println!("cargo::rustc-env=BUILD_DESCRIPTION={}{suffix}", env!("CARGO_PKG_VERSION"));
}
