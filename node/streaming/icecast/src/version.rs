//! Detects the version of the installed Icecast.

use std::{io, path::PathBuf, process::Stdio, time::Duration};

use autoradio_runtime::child::{ProgramMode, find};
use tokio::{process::Command, time::timeout};

use super::executable::PROGRAMS;

/// The timeout for `icecast2 -v`. Icecast prints its version immediately, but its libraries may have to be loaded from
/// a busy disk.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// Why `icecast2 -v` printed no version.
#[derive(Debug, thiserror::Error)]
#[error("cannot get the version of {}: {cause}", path.display())]
pub struct VersionError {
    path: PathBuf,
    cause: io::Error,
}

/// The output of `icecast2 -v`, such as `Icecast 2.4.4`, or why it failed. `None` if Icecast is disabled or not
/// installed.
pub async fn icecast_version(mode: &ProgramMode) -> Option<Result<String, VersionError>> {
    let path = find(mode, &PROGRAMS)?;
    let run = Command::new(&path).arg("-v").stdin(Stdio::null()).kill_on_drop(true).output();
    let version = match timeout(VERSION_TIMEOUT, run).await {
        Ok(Ok(output)) => {
            let line = String::from_utf8_lossy(&output.stdout).lines().next().map(str::to_owned);
            line.ok_or_else(|| io::Error::other(output.status.to_string()))
        }
        Ok(Err(error)) => Err(error),
        Err(elapsed) => Err(io::Error::other(elapsed)),
    };
    Some(version.map_err(|cause| VersionError { path, cause }))
}
