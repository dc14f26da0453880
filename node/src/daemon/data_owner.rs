//! Keeps one cluster's history and recordings out of another cluster. A file in the data folder names their owner.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use autoradio_machine::{ClusterId, NodeId, hex_id};
use autoradio_runtime::object_folder::ObjectFolder;
use autoradio_store::{Consensus, Identity};

use super::removed::free_name;

/// Holds the ids of the cluster and of the node, in hexadecimal.
pub(super) const FILE: &str = "data-owner";
/// Everything in the data folder that belongs to a cluster, apart from the Raft store and the keys.
const DATA: [&str; 7] = [
    "history",
    "recordings",
    autoradio_library::Library::NAME,
    autoradio_playout::FOLDER,
    "recent-songs.json",
    autoradio_etcd::backup::FOLDER,
    autoradio_files::data::LEDGER_FILE,
];

fn parse(text: &str) -> Option<(ClusterId, NodeId)> {
    let (cluster, node) = text.trim().split_once(' ')?;
    u64::from_str_radix(cluster, 16).ok().zip(u64::from_str_radix(node, 16).ok())
}

/// The cluster and the node that the data belongs to. Earlier releases wrote no such file, but a node that they removed
/// has kept its Raft store.
pub(super) fn read(data_dir: &Path, is_new_node: bool) -> io::Result<Option<(ClusterId, NodeId)>> {
    match fs::read_to_string(data_dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && is_new_node && data_dir.exists() => {
            let paths = fs::read_dir(data_dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
            let is_removed =
                |path: &PathBuf| path.extension().is_some_and(|it| it.to_string_lossy().starts_with("removed-"));
            let newest = paths.into_iter().filter(is_removed).max();
            // A store that cannot be read may be of any cluster.
            Ok(newest
                .map(|path| Consensus::identity(&path).ok().flatten().map_or((0, 0), |it| (it.cluster_id, it.node_id))))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        text => Ok(parse(&text?)),
    }
}

pub(super) fn write(folder: &Path, identity: &Identity) -> io::Result<()> {
    let text = format!("{} {}\n", hex_id(identity.cluster_id), hex_id(identity.node_id));
    ObjectFolder(folder.to_owned()).put(FILE, text.as_bytes())
}

/// Moves the data of another cluster aside, and names this node as the owner. Blocks, and is safe to repeat.
pub(super) fn claim(data_dir: &Path, identity: &Identity, is_new_node: bool) -> io::Result<()> {
    let owner = read(data_dir, is_new_node)?;
    if owner == Some((identity.cluster_id, identity.node_id)) {
        return Ok(());
    }
    let present: Vec<_> = DATA.into_iter().filter(|name| data_dir.join(name).exists()).collect();
    if let Some((cluster, _)) = owner.filter(|(cluster, _)| *cluster != identity.cluster_id && !present.is_empty()) {
        let aside = free_name(&data_dir.join("data"), "previous");
        fs::create_dir(&aside)?;
        present.iter().try_for_each(|name| fs::rename(data_dir.join(name), aside.join(name)))?;
        tracing::warn!(cluster = %hex_id(cluster), to = %aside.display(), "moved the data of another cluster aside");
    }
    match write(data_dir, identity) {
        // A node must start on a full disk. The file matters only if it names another cluster, or at a later join.
        Err(error) if owner.is_none_or(|(cluster, _)| cluster == identity.cluster_id) => {
            tracing::warn!(%error, "cannot note which cluster the data belongs to");
            Ok(())
        }
        written => written,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_stays_in_its_own_cluster_and_is_kept_aside_in_another() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, history) = (dir.path(), dir.path().join("history"));
        fs::create_dir(&history).unwrap();
        fs::write(dir.join(FILE), "000000000000000a 0000000000000001\n").unwrap();
        let join = |cluster_id, node_id| claim(dir, &Identity { cluster_id, node_id }, true).unwrap();
        join(10, 2);
        assert!(history.exists() && read(dir, false).unwrap() == Some((10, 2)));
        join(11, 3);
        let kept = fs::read_dir(dir).unwrap().any(|entry| entry.unwrap().path().join("history").exists());
        assert!(kept && !history.exists());
    }
}
