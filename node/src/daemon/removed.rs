//! Handles this node's removal from its cluster. The node stops serving and erases the cluster's secrets.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use autoradio_machine::{ClusterId, hex_id};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_watchdog::notify;

use super::{Bootstrap, identity};
use crate::{config::Config, context::Context};

/// How often the local log is checked for the removal.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Delay before stopping, so that a client that requested the removal through this node gets its response.
const RESPONSE_GRACE: Duration = Duration::from_millis(300);

/// The name of the Raft directory while it is being erased.
const ERASING: &str = "raft.erasing";
/// [`ERASING`] is last, because it shows that the others must go.
const WITH_SECRETS: [&str; 6] =
    ["tls", autoradio_etcd::backup::FOLDER, "icecast", "liquidsoap", "self-signed.pem", ERASING];

/// The folders that were moved aside with a copy of the store.
const OLD_STORES: [&str; 2] = ["raft.lost-", "raft.removed-"];
/// The file with the id of the cluster that the node has left.
const LEFT: &str = "left-cluster";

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

/// Erases the store, its snapshots and the keys. The machine may go back to its provider, and the CA's key cannot be
/// replaced. The music, the history and the recordings stay. The node must be stopped.
pub(super) fn erase(config: &Config, cluster_id: ClusterId) -> std::io::Result<()> {
    std::fs::write(config.data_dir.join(LEFT), hex_id(cluster_id))?;
    Bootstrap::forget(&config.data_dir)?;
    std::fs::rename(identity::raft_dir(config), config.data_dir.join(ERASING))?;
    std::fs::File::open(&config.data_dir)?.sync_all()?;
    finish_erasing(config)
}

/// Completes an [`erase`] that a crash has interrupted.
pub(super) fn finish_erasing(config: &Config) -> std::io::Result<()> {
    if !config.data_dir.join(ERASING).exists() {
        return Ok(());
    }
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(&config.data_dir)? {
        let (name, path) = entry.map(|entry| (entry.file_name().to_string_lossy().into_owned(), entry.path()))?;
        if name.starts_with("data.previous-") {
            paths.push(path.join(autoradio_etcd::backup::FOLDER));
        } else if OLD_STORES.iter().any(|start| name.starts_with(start)) {
            paths.push(path);
        }
    }
    paths.extend(WITH_SECRETS.map(|name| config.data_dir.join(name)));
    for path in paths.iter().filter(|path| path.exists()) {
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }?;
    }
    Ok(())
}

/// Whether the node has left this cluster. Its options may still list it as a founder.
pub(super) fn has_left(config: &Config, cluster_id: ClusterId) -> bool {
    std::fs::read_to_string(config.data_dir.join(LEFT)).is_ok_and(|id| id == hex_id(cluster_id))
}

/// An unused name such as `raft.lost-1790000000`. The number is incremented if the name is taken.
pub(super) fn free_name(dir: &Path, why: &str) -> PathBuf {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let name = |number: u64| dir.with_extension(format!("{why}-{number}"));
    (now..).map(name).find(|path| !path.exists()).unwrap_or_else(|| name(0))
}

/// Logs the removal and how to join again.
pub(super) fn report(context: &Context, erased: &std::io::Result<()>) {
    let (name, raft) = (&context.config.name, &context.raft);
    let (id, cluster) = (hex_id(raft.node_id()), hex_id(raft.cluster_id()));
    let kept = match erased {
        Ok(()) => "it has erased the cluster's keys and settings".to_owned(),
        Err(error) => {
            let dir = context.config.data_dir.display();
            format!("the cluster's keys and settings could not be erased ({error}); empty {dir} by hand")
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
        let first = free_name(&raft, "lost");
        assert!(first.file_name().unwrap().to_string_lossy().starts_with("raft.lost-"));
        std::fs::create_dir(&first).unwrap();
        assert_ne!(free_name(&raft, "lost"), first);
    }
}
