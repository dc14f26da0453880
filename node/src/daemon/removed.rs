//! Handles this node's removal from its cluster. The node stops serving and moves its data aside, so it can join again.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use autoradio_machine::hex_id;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_watchdog::notify;

use super::{Bootstrap, identity};
use crate::{config::Config, context::Context};

/// How often the local log is checked for the removal.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Delay before stopping, so that a client that requested the removal through this node gets its response.
const RESPONSE_GRACE: Duration = Duration::from_millis(300);

/// Waits until another member or the local log reports this node's removal. The node keeps running while Raft still
/// needs it.
pub(super) async fn wait(context: &Context) {
    let mut removed = context.peers.watch_removed();
    let raft = &context.raft;
    while !removed.latest() && !raft.is_removed(raft.node_id()) {
        let _news = tokio::time::timeout(POLL_INTERVAL, removed.changed()).await;
    }
    tokio::time::sleep(RESPONSE_GRACE).await;
}

/// Moves the Raft directory aside and returns its new path. The node must be stopped.
pub(super) fn put_aside(config: &Config, why: &str) -> std::io::Result<PathBuf> {
    let dir = identity::raft_dir(config);
    let aside = free_name(&dir, why);
    std::fs::rename(&dir, &aside)?;
    // Abandon any unfinished bootstrap.
    Bootstrap::forget(&config.data_dir)?;
    std::fs::File::open(&config.data_dir)?.sync_all()?;
    Ok(aside)
}

/// An unused name such as `raft.removed-1790000000`. The number is incremented if the name is taken.
pub(super) fn free_name(dir: &Path, why: &str) -> PathBuf {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let name = |number: u64| dir.with_extension(format!("{why}-{number}"));
    (now..).map(name).find(|path| !path.exists()).unwrap_or_else(|| name(0))
}

/// Logs the removal and how to join again.
pub(super) fn report(context: &Context, kept: &std::io::Result<PathBuf>) {
    let (name, raft) = (&context.config.name, &context.raft);
    let (id, cluster) = (hex_id(raft.node_id()), hex_id(raft.cluster_id()));
    let kept = match kept {
        Ok(path) => format!("its data is kept in {}", path.display()),
        Err(error) => {
            let dir = identity::raft_dir(&context.config);
            format!("its data could not be moved aside ({error}); move or delete {} by hand", dir.display())
        }
    };
    tracing::error!(
        "this node ({name}, {id}) was removed from cluster {cluster} and has stopped serving; {kept}. To join again under a \
         new id: autoradio-node join HOST"
    );
    notify::status(&format!("removed from cluster {cluster}; to join again: autoradio-node join HOST"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_free() {
        let dir = tempfile::tempdir().unwrap();
        let raft = dir.path().join("raft");
        let first = free_name(&raft, "removed");
        assert!(first.file_name().unwrap().to_string_lossy().starts_with("raft.removed-"));
        std::fs::create_dir(&first).unwrap();
        assert_ne!(free_name(&raft, "removed"), first);
    }
}
