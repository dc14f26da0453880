//! Marks a data directory that was copied and ran on two machines, so that it never starts again.
//!
//! Neither copy may keep the node id, because both have acknowledged log entries and voted under that id.

use std::{
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::timeout;

/// Name of the file that marks a data directory as copied. The daemon prints its content at every start.
const FILE: &str = "two-nodes-with-one-id";

/// Timeout for writing the marker.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

fn message(data_dir: &Path) -> String {
    let dir = data_dir.display();
    format!(
        "two nodes ran with this node's id at the same time, because {dir} was copied. Both nodes have stopped. \
         Neither may keep this id, because both have voted with it. To fix this, run radioctl node remove NAME \
         (or etcdctl member remove ID) on another member and empty the data directory on both machines. Then join \
         both machines again under different names, with radioctl token create and autoradio-node join HOST"
    )
}

/// Writes the marker file that records that the data directory was copied, and returns the error message.
pub(super) async fn write_marker(data_dir: PathBuf) -> Option<String> {
    let message = message(&data_dir);
    let mark = message.clone();
    let write = move || {
        let mut file = std::fs::File::create(data_dir.join(FILE))?;
        file.write_all(mark.as_bytes())?;
        file.sync_all()
    };
    // Write with a timeout, so that a hung disk cannot keep the process from exiting.
    let written = timeout(WRITE_TIMEOUT, tokio::task::spawn_blocking(write)).await;
    if !matches!(written, Ok(Ok(Ok(())))) {
        tracing::error!(?written, "cannot record that the data directory is a copy; do not start this node again");
    }
    Some(message)
}

/// Returns the marker's content, if it exists.
pub(super) fn read_marker(data_dir: &Path) -> std::io::Result<Option<String>> {
    match std::fs::read_to_string(data_dir.join(FILE)) {
        Ok(message) => Ok(Some(message)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
