//! The node's identity, stored in a small file next to the log and the snapshots.

use std::{io, path::Path};

use autoradio_machine::{ClusterId, NodeId};

use crate::{StoreError, files, quarantine};

/// The format that this program writes, and the newest that it reads.
const FORMAT: u8 = 1;
const FILE: &str = "identity";

/// The ids of a node and its cluster. They are written to disk when the node is created or joins, and never change.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// The id of the cluster that the node belongs to.
    pub cluster_id: ClusterId,
    /// The node's id, which is never reused.
    pub node_id: NodeId,
}

#[derive(serde::Serialize, serde::Deserialize)]
struct IdentityFile {
    format: u8,
    #[serde(with = "autoradio_machine::hex_serde")]
    cluster_id: ClusterId,
    #[serde(with = "autoradio_machine::hex_serde")]
    node_id: NodeId,
    /// The checksum of both ids. Absent in files from early versions.
    checksum: Option<u32>,
}

fn checksum(cluster_id: ClusterId, node_id: NodeId) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&cluster_id.to_be_bytes()), &node_id.to_be_bytes())
}

/// Reads the identity in `dir`, if there is one. Fails if the folder was quarantined.
pub(crate) fn load(dir: &Path) -> Result<Option<Identity>, StoreError> {
    let found = read(dir)?;
    quarantine::check(dir, found.as_ref())?;
    Ok(found)
}

/// Like [`load`], but accepts a quarantined folder if `newcomer` is not the node that was quarantined.
pub(crate) fn load_for(dir: &Path, newcomer: &Identity) -> Result<Option<Identity>, StoreError> {
    let found = read(dir)?;
    quarantine::check(dir, Some(found.as_ref().unwrap_or(newcomer)))?;
    Ok(found)
}

/// Reads the identity file, or returns `None` if it does not exist.
fn read(dir: &Path) -> Result<Option<Identity>, StoreError> {
    let bytes = match std::fs::read(dir.join(FILE)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(StoreError::Io { what: format!("reading {}", dir.join(FILE).display()), source }),
    };
    let damaged = |reason: String| StoreError::Damaged { dir: dir.to_owned(), reason };
    let file: IdentityFile =
        serde_json::from_slice(&bytes).map_err(|e| damaged(format!("the identity file is invalid: {e}")))?;
    if file.format > FORMAT {
        return Err(StoreError::Newer { dir: dir.to_owned(), found: file.format, known: FORMAT });
    }
    if file.checksum.is_some_and(|found| found != checksum(file.cluster_id, file.node_id)) {
        return Err(damaged("the identity file has a wrong checksum".into()));
    }
    Ok(Some(Identity { cluster_id: file.cluster_id, node_id: file.node_id }))
}

/// Writes the identity of a new node. The file is durable when this returns.
pub(crate) fn write(dir: &Path, identity: &Identity) -> Result<(), StoreError> {
    let Identity { cluster_id, node_id } = *identity;
    let file = IdentityFile { format: FORMAT, cluster_id, node_id, checksum: Some(checksum(cluster_id, node_id)) };
    let text = serde_json::to_vec(&file).expect("an identity is plain data");
    files::replace(&dir.join(FILE), &text)
        .map_err(|source| StoreError::Io { what: format!("writing {}", dir.join(FILE).display()), source })
}
