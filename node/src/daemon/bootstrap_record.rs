//! A new node's bootstrap record. The record is stored before the first start, and deleted once the Raft log holds the
//! same data. If the node crashes between these two steps, the record lets it resume the bootstrap.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use autoradio_machine::{ClusterId, InitRequest, Member, NodeId};
use autoradio_runtime::atomic_file::{self, Options};
use autoradio_store::Identity;
use sha2::{Digest, Sha256};

/// The file's name in the data folder.
const FILE: &str = "birth.json";

/// A member as known at bootstrap.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FirstMember {
    /// The member's node id.
    pub id: NodeId,
    /// The member's name.
    pub name: String,
    /// The member's peer URL.
    pub peer_url: String,
}

/// The bootstrap record: how a node created or joined its cluster.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Bootstrap {
    /// The node's cluster id and node id.
    pub identity: Identity,
    /// True if `members` are creating a new cluster, false if this node joined them.
    pub founder: bool,
    /// The members known at bootstrap.
    pub members: Vec<FirstMember>,
}

impl Bootstrap {
    /// A new single-node cluster, with an id derived from `random`.
    #[must_use]
    pub fn alone(random: [u8; 16], name: &str, peer_url: &str) -> Self {
        let cluster_id = derive_id(&[b"cluster", &random]);
        Self::of_list(cluster_id, &random, &[(name.into(), peer_url.into())], name)
            .expect("the list has the node's own name")
    }

    /// Creates the record of a new cluster from a member list that is configured on every node (etcd's static
    /// bootstrap). Each member computes the same ids. Returns `None` if `name` is not in the list.
    #[must_use]
    pub fn listed(token: &str, list: &[(String, String)], name: &str) -> Option<Self> {
        let mut sorted = list.to_vec();
        sorted.sort();
        let text = sorted.iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",");
        let cluster_id = derive_id(&[b"cluster", token.as_bytes(), text.as_bytes()]);
        Self::of_list(cluster_id, text.as_bytes(), &sorted, name)
    }

    fn of_list(cluster_id: ClusterId, salt: &[u8], list: &[(String, String)], name: &str) -> Option<Self> {
        let members: Vec<FirstMember> = list
            .iter()
            .map(|(name, url)| {
                let id = derive_id(&[b"node", &cluster_id.to_be_bytes(), salt, name.as_bytes(), url.as_bytes()]);
                FirstMember { id, name: name.clone(), peer_url: url.clone() }
            })
            .collect();
        let me = members.iter().find(|member| member.name == name)?;
        Some(Self { identity: Identity { cluster_id, node_id: me.id }, founder: true, members })
    }

    /// The peer URLs of a new cluster's voters, by node id.
    #[must_use]
    pub fn urls(&self) -> BTreeMap<NodeId, String> {
        self.members.iter().map(|member| (member.id, member.peer_url.clone())).collect()
    }

    /// The first command of a new cluster.
    #[must_use]
    pub fn init_request(&self) -> InitRequest {
        let member = |first: &FirstMember| Member {
            id: first.id,
            name: first.name.clone(),
            peer_urls: vec![first.peer_url.clone()],
            ..Member::default()
        };
        InitRequest { cluster_id: self.identity.cluster_id, members: self.members.iter().map(member).collect() }
    }

    /// Reads the file in `data_dir`, if there is one.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn load(data_dir: &Path) -> std::io::Result<Option<Self>> {
        match std::fs::read(path(data_dir)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the file atomically and syncs it to disk.
    ///
    /// # Errors
    /// The file cannot be written or synced.
    pub fn store(&self, data_dir: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(data_dir)?;
        atomic_file::replace(&path(data_dir), &serde_json::to_vec(self)?, Options::PRIVATE)
    }

    /// Deletes the bootstrap record. Call this once the Raft log holds the same information.
    ///
    /// # Errors
    /// The file cannot be deleted.
    pub fn forget(data_dir: &Path) -> std::io::Result<()> {
        match std::fs::remove_file(path(data_dir)) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE)
}

/// Derives a nonzero id from the first eight bytes of a hash. Each part is length-prefixed, so different lists hash
/// differently.
fn derive_id(parts: &[&[u8]]) -> u64 {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    let digest: [u8; 32] = hash.finalize().into();
    let first = digest.first_chunk::<8>().expect("the digest has 32 bytes");
    u64::from_be_bytes(*first).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(names: &[&str]) -> Vec<(String, String)> {
        names.iter().map(|name| ((*name).into(), format!("http://{name}:2380"))).collect()
    }

    #[test]
    fn listed_members_compute_the_same_ids_in_any_order() {
        let a = Bootstrap::listed("t", &list(&["a", "b", "c"]), "a").unwrap();
        let b = Bootstrap::listed("t", &list(&["c", "b", "a"]), "b").unwrap();
        assert_eq!(a.identity.cluster_id, b.identity.cluster_id);
        assert_ne!(a.identity.node_id, b.identity.node_id);
        assert_eq!((a.urls(), a.init_request()), (b.urls(), b.init_request()));
        assert_eq!(Bootstrap::listed("t", &list(&["a"]), "x"), None);
    }

    #[test]
    fn token_and_list_tell_clusters_apart() {
        let id = |token, names: &[&str]| Bootstrap::listed(token, &list(names), "a").unwrap().identity.cluster_id;
        assert_ne!(id("t", &["a", "b"]), id("u", &["a", "b"]));
        assert_ne!(id("t", &["a", "b"]), id("t", &["a"]));
    }

    #[test]
    fn record_is_stored_loaded_and_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("new");
        assert_eq!(Bootstrap::load(&data).unwrap(), None);
        let record = Bootstrap::alone([7; 16], "a", "http://a:2380");
        record.store(&data).unwrap();
        assert_eq!(Bootstrap::load(&data).unwrap(), Some(record));
        Bootstrap::forget(&data).unwrap();
        Bootstrap::forget(&data).unwrap();
        assert_eq!(Bootstrap::load(&data).unwrap(), None);
    }
}
