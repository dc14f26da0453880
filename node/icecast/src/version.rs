//! Which Icecast is installed.

use std::{process::Stdio, time::Duration};

use autoradio_runtime::child::{ProgramMode, find};
use tokio::{process::Command, time::timeout};

use super::executable::PROGRAMS;

/// It answers at once, but its libraries may have to be read from a busy disk.
const LIMIT: Duration = Duration::from_secs(5);

/// What the program says that it is (`Icecast 2.4.4`), or why it says nothing; `None` where it is off or not installed.
pub async fn icecast_version(mode: &ProgramMode) -> Option<Result<String, String>> {
    let path = find(mode, &PROGRAMS)?;
    let asked = Command::new(&path).arg("-v").stdin(Stdio::null()).kill_on_drop(true).output();
    let said = match timeout(LIMIT, asked).await {
        Ok(Ok(output)) => {
            let line = String::from_utf8_lossy(&output.stdout).lines().next().map(str::to_owned);
            line.ok_or_else(|| output.status.to_string())
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(late) => Err(late.to_string()),
    };
    Some(said.map_err(|why| format!("{} does not tell its version: {why}", path.display())))
}
