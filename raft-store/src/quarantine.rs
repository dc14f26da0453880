//! Quarantines a corrupt folder: moves its contents aside and leaves a marker that stops the same node from starting
//! again.
//!
//! A node that forgot its acknowledged entries or its vote can make the cluster lose writes, so it must never be
//! rebuilt under the same id. The marker is written first, so that the next start can finish an interrupted move.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use autoradio_machine::{ClusterId, NodeId};

use crate::{Identity, StoreError, files};

const FORMAT: u8 = 1;
const FILE: &str = "moved-aside";

/// The marker file in a quarantined folder.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct Marker {
    format: u8,
    #[serde(with = "autoradio_machine::hex_serde")]
    cluster_id: ClusterId,
    #[serde(with = "autoradio_machine::hex_serde")]
    node_id: NodeId,
    reason: String,
    moved_to: PathBuf,
}

/// Moves the contents of `dir` into a new sibling folder. Returns the error that tells the operator how to recover.
pub(crate) fn move_aside(dir: &Path, identity: &Identity, reason: &str) -> StoreError {
    let moved_to = free_name(dir);
    let Identity { cluster_id, node_id } = *identity;
    let marker = Marker { format: FORMAT, cluster_id, node_id, reason: reason.to_owned(), moved_to };
    let text = serde_json::to_vec_pretty(&marker).expect("a marker is plain data");
    let moved = files::replace(&dir.join(FILE), &text).and_then(|()| move_contents(dir, &marker.moved_to));
    match moved {
        Ok(()) => marker.error(dir),
        Err(error) => {
            tracing::error!(%error, dir = %dir.display(), "the damaged folder could not be moved aside");
            StoreError::Damaged { dir: dir.to_owned(), reason: reason.to_owned() }
        }
    }
}

/// Fails if `dir` has a quarantine marker for `identity`. If `identity` is `None`, any marker causes a failure. A node
/// with another identity may use the folder.
pub(crate) fn check(dir: &Path, identity: Option<&Identity>) -> Result<(), StoreError> {
    let Some(marker) = read(dir)? else { return Ok(()) };
    let quarantined = Identity { cluster_id: marker.cluster_id, node_id: marker.node_id };
    if identity.is_some_and(|identity| *identity != quarantined) {
        return Ok(());
    }
    // Finish the move, in case a crash interrupted it.
    move_contents(dir, &marker.moved_to)
        .map_err(|source| StoreError::Io { what: format!("moving {} aside", dir.display()), source })?;
    Err(marker.error(dir))
}

/// Removes the marker file that records that the data was moved aside. Call this once a new node owns the folder.
pub(crate) fn clear(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other.and_then(|()| files::sync_folder(dir)),
    }
}

impl Marker {
    fn error(&self, dir: &Path) -> StoreError {
        StoreError::MovedAside {
            dir: dir.to_owned(),
            moved_to: self.moved_to.clone(),
            reason: self.reason.clone(),
            node_id: self.node_id,
        }
    }
}

fn read(dir: &Path) -> Result<Option<Marker>, StoreError> {
    let path = dir.join(FILE);
    match fs::read(&path) {
        Ok(bytes) => {
            let damaged = |e: serde_json::Error| StoreError::Damaged { dir: dir.to_owned(), reason: e.to_string() };
            serde_json::from_slice(&bytes).map(Some).map_err(damaged)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(StoreError::Io { what: format!("reading {}", path.display()), source }),
    }
}

/// Moves everything except the marker.
fn move_contents(dir: &Path, to: &Path) -> io::Result<()> {
    files::create_private_folder(to)?;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name() != FILE {
            fs::rename(entry.path(), to.join(entry.file_name()))?;
        }
    }
    files::sync_folder(to)?;
    files::sync_folder(dir)?;
    dir.parent().map_or(Ok(()), files::sync_folder)
}

/// An unused name for the quarantine folder: `raft` becomes `raft.damaged-UNIXTIME`, plus a number if that exists.
fn free_name(dir: &Path) -> PathBuf {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let name = dir.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let named = |number: u32| {
        let number = if number == 0 { String::new() } else { format!("-{number}") };
        dir.with_file_name(format!("{name}.damaged-{now}{number}"))
    };
    (0..).map(named).find(|path| !path.exists()).unwrap_or_else(|| named(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quarantine_keeps_the_files_and_admits_only_a_new_node() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("raft");
        let (old, new) = (Identity { cluster_id: 1, node_id: 0xab }, Identity { cluster_id: 1, node_id: 0xcd });
        for round in 0..2 {
            fs::create_dir_all(dir.join("log")).unwrap();
            fs::write(dir.join("log/db"), format!("{round}")).unwrap();
            let StoreError::MovedAside { moved_to, .. } = move_aside(&dir, &old, "rot") else { panic!("not moved") };
            assert_eq!(fs::read_to_string(moved_to.join("log/db")).unwrap(), format!("{round}"));
            assert!(!dir.join("log").exists());
        }
        // Simulate a crash during the move, which leaves a file behind.
        fs::write(dir.join("witness"), "").unwrap();
        let error = check(&dir, Some(&old)).unwrap_err();
        assert!(error.to_string().contains("Node ab") && error.to_string().contains("join HOST"), "{error}");
        assert!(!dir.join("witness").exists());
        assert!(check(&dir, None).is_err());
        check(&dir, Some(&new)).unwrap();
        clear(&dir).unwrap();
        check(&dir, Some(&old)).unwrap();
    }
}
