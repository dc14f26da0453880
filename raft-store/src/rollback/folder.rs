//! Keeps the knowledge of a rollback in the node's folder, so that a restart does not end the abstention.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use autoradio_machine::{LogIndex, NodeId};
use autoradio_runtime::watched::WatchReceiverExt;
use serde::{Deserialize, Serialize};

use super::Rollback;
use crate::{Consensus, StoreError, critical_tasks::CriticalTask, files};

const FILE: &str = "rolled-back";
const FORMAT: u8 = 1;
/// The parts of the folder that hold the log and the state.
const STORE: [&str; 3] = ["log", "snapshots", "witness"];

#[derive(Serialize, Deserialize)]
struct RollbackFile {
    format: u8,
    floor: LogIndex,
    partner: Option<NodeId>,
    is_diverged: bool,
}

pub(crate) fn read(dir: &Path) -> io::Result<Option<Rollback>> {
    let bytes = match fs::read(dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let RollbackFile { floor, partner, is_diverged, .. } = serde_json::from_slice(&bytes)?;
    Ok(Some(Rollback { floor, partner, is_diverged }))
}

fn write(dir: &Path, rollback: Option<Rollback>) -> io::Result<()> {
    let Some(Rollback { floor, partner, is_diverged }) = rollback else {
        return files::remove_if_present(&dir.join(FILE));
    };
    files::replace(&dir.join(FILE), &serde_json::to_vec(&RollbackFile { format: FORMAT, floor, partner, is_diverged })?)
}

/// Moves the log and the snapshots of a diverged node into a subfolder, and calls `create` for an empty log. Returns
/// `None` for any other node. It can be repeated after a crash.
pub(crate) fn set_diverged_store_aside<T>(
    dir: &Path,
    create: impl FnOnce() -> Result<T, StoreError>,
) -> Result<Option<T>, StoreError> {
    let failed = |source| StoreError::Io { what: format!("recovering from a rollback of {}", dir.display()), source };
    let Some(rollback) = read(dir).map_err(failed)?.filter(|rollback| rollback.is_diverged) else { return Ok(None) };
    let aside = (0..).map(|number| dir.join(format!("diverged-{number}"))).find(|path| !path.exists());
    let aside = aside.unwrap_or_else(|| dir.join("diverged"));
    fs::create_dir(&aside).map_err(failed)?;
    for name in STORE.into_iter().filter(|name| dir.join(name).exists()) {
        fs::rename(dir.join(name), aside.join(name)).map_err(failed)?;
    }
    let created = create()?;
    write(dir, Some(Rollback { is_diverged: false, ..rollback })).map_err(failed)?;
    tracing::warn!(kept = %aside.display(), "fetching the configuration from the other nodes; the old one is kept");
    Ok(Some(created))
}

/// Saves each change of the knowledge, and stops the consensus of a diverged node. Runs until the consensus stops.
pub(crate) async fn keep_saved(consensus: Consensus, dir: PathBuf, mut saved: Option<Rollback>, task: CriticalTask) {
    let mut states = consensus.rollback.subscribe();
    while let Some(Ok(state)) = consensus.closing.run_until_cancelled(states.until(|state| *state != saved)).await {
        let dir = dir.clone();
        let written = tokio::task::spawn_blocking(move || write(&dir, state)).await;
        if let Err(error) = written.unwrap_or_else(|error| Err(error.into())) {
            tracing::warn!(%error, "cannot save whether this node has caught up");
        }
        if state.is_some_and(|rollback| rollback.is_diverged) {
            return task.fail(
                "the data folder is from before the other nodes joined. At its next start, this node fetches the \
                 configuration from them",
            );
        }
        saved = state;
    }
    task.finish();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_format_is_read_and_a_diverged_store_is_set_aside_once() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fs::write(dir.join(FILE), include_bytes!("../../tests/fixtures/rolled-back-1.json")).unwrap();
        assert_eq!(read(dir).unwrap(), Some(Rollback { floor: 41, partner: Some(2), is_diverged: true }));
        fs::create_dir(dir.join("log")).unwrap();
        let set_aside = || set_diverged_store_aside(dir, || Ok(dir.join("log").exists())).unwrap();
        assert_eq!((set_aside(), set_aside()), (Some(false), None));
        assert!(dir.join("diverged-0/log").exists());
        assert_eq!(read(dir).unwrap(), Some(Rollback { floor: 41, partner: Some(2), is_diverged: false }));
    }
}
