//! Creates a new cluster from existing state: a backup, or the last node's data after the majority is permanently lost.
//! The cluster and the node get new ids, so old and new nodes cannot accept each other by mistake.
//!
//! The new node is built in a staging directory. Renaming that directory is the commit point: until then nothing has
//! changed. The new node is then moved into place. If a crash interrupts the move, the next start completes it.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use autoradio_admin::NewCluster;
use autoradio_cluster::trust::Keyring;
use autoradio_machine::{Command, Machine, Member, hex_id};
use autoradio_store::{Consensus, Identity};

use super::{Bootstrap, StartError, data_owner, identity, removed};
use crate::config::Config;

/// The staging directory in which recovery builds the new node's data.
const STAGING_DIR: &str = "reborn.making";
/// The name to which the staging directory is renamed once the new node is complete.
const COMMITTED_DIR: &str = "reborn";

fn failed(dir: &Path) -> impl Fn(io::Error) -> StartError + use<> {
    let dir = dir.to_owned();
    move |source| StartError::DataDir { dir: dir.clone(), source }
}

fn clear(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Creates the data of a single-node cluster from `state`. Also returns where any previous data was moved. Blocks.
pub(super) fn make(config: &Config, state: Machine) -> Result<(NewCluster, Option<PathBuf>), StartError> {
    let made = stage(config, state)?;
    Ok((made, put_in_place(config)?))
}

/// Builds the new node's data in the staging directory, and commits it by renaming that directory.
fn stage(config: &Config, state: Machine) -> Result<NewCluster, StartError> {
    let (making, io) = (config.data_dir.join(STAGING_DIR), failed(&config.data_dir));
    clear(&making).and_then(|()| clear(&config.data_dir.join(COMMITTED_DIR))).map_err(&io)?;
    DirBuilder::new().recursive(true).mode(0o700).create(&making).map_err(&io)?;
    let beside = Config { data_dir: making.clone(), ..config.clone() };
    let Bootstrap { identity, members, .. } = identity::alone(&beside)?;
    let first = members.into_iter().next().expect("a single-node cluster has one member");
    let member =
        Member { id: first.id, name: first.name, peer_urls: vec![first.peer_url.clone()], ..Member::default() };
    let state = state.into_new_cluster(identity.cluster_id, &member);
    // The history and the recordings stay if they belong to the cluster that this one continues.
    let (owner, has_store) =
        (data_owner::read(&config.data_dir, true).map_err(&io)?, identity::raft_dir(config).exists());
    match owner.filter(|(_, node)| !has_store && !state.was_removed(*node)) {
        Some((cluster_id, node_id)) => data_owner::write(&making, &Identity { cluster_id, node_id }),
        None => data_owner::write(&making, &identity),
    }
    .map_err(&io)?;
    Consensus::seed(&identity::raft_dir(&beside), &identity, &first.peer_url, &state)?;
    fs::rename(&making, config.data_dir.join(COMMITTED_DIR)).and_then(|()| sync(&config.data_dir)).map_err(&io)?;
    tracing::warn!(
        cluster = %hex_id(identity.cluster_id),
        node = %hex_id(identity.node_id),
        revision = state.revision(),
        "created a new cluster from existing state"
    );
    Ok(NewCluster { identity, revision: state.revision(), mounts: state.catalog().mounts.len() })
}

fn sync(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Moves the data of a newly created node from its staging folder into place. Returns the path to which any previous
/// data was moved. Does nothing if no new data has been committed. This function blocks, and is safe to repeat after a
/// crash.
pub(super) fn put_in_place(config: &Config) -> Result<Option<PathBuf>, StartError> {
    let (made, io) = (config.data_dir.join(COMMITTED_DIR), failed(&config.data_dir));
    let (new, own) = (made.join("raft"), identity::raft_dir(config));
    let mut kept = None;
    if new.exists() {
        if own.exists() {
            kept = Some(removed::put_aside(config, "lost").map_err(&io)?);
        }
        Bootstrap::forget(&config.data_dir).map_err(&io)?;
        // Replace the previous cluster's certificates, which are useless in the new cluster.
        Keyring::replace(&config.data_dir, &made)?;
        if made.join(data_owner::FILE).exists() {
            fs::rename(made.join(data_owner::FILE), config.data_dir.join(data_owner::FILE)).map_err(&io)?;
        }
        // This rename comes last, so a renamed directory proves that the other steps are done.
        fs::rename(&new, &own).and_then(|()| sync(&config.data_dir)).map_err(&io)?;
    }
    clear(&made).map_err(&io)?;
    Ok(kept)
}

/// Completes an interrupted recovery before the node starts.
pub(super) async fn finish(config: &Config) -> Result<(), StartError> {
    let config = config.clone();
    let kept = tokio::task::spawn_blocking(move || put_in_place(&config)).await;
    if let Some(kept) = kept.map_err(|error| StartError::Part { part: "the recovery", reason: error.to_string() })?? {
        tracing::warn!(kept = %kept.display(), "completed an interrupted recovery; the previous data was kept");
    }
    Ok(())
}

/// Creates a new cluster from this node's data with `gaps` applied, and keeps the old directory. The node must be stopped.
pub(super) async fn recover(config: &Config, gaps: Vec<Command>) -> Result<(NewCluster, PathBuf), StartError> {
    let mut saved = Consensus::salvage(&identity::raft_dir(config)).await?;
    for gap in gaps {
        if let Err(refusal) = saved.machine.apply(0, &gap).result {
            tracing::warn!(%refusal, "cannot note which data the recovered cluster lacks");
        }
    }
    let config = config.clone();
    let made = tokio::task::spawn_blocking(move || {
        let (made, kept) = make(&config, saved.machine)?;
        // `kept` is expected to be set, because the directory was just read.
        Ok((made, kept.unwrap_or(config.data_dir)))
    });
    made.await.map_err(|error| StartError::Part { part: "the recovery", reason: error.to_string() })?
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_store::Identity;

    fn state(key: &str) -> Machine {
        let mut machine = Machine::default();
        let put = autoradio_machine::PutRequest { key: key.to_owned().into(), ..Default::default() };
        assert!(machine.apply(1, &autoradio_machine::Command::Put(put)).result.is_ok());
        machine
    }

    fn stored_identity(config: &Config) -> Option<Identity> {
        Consensus::identity(&identity::raft_dir(config)).unwrap()
    }

    /// Regression: an interrupted recovery left a node without a Raft directory, or with another cluster's
    /// certificates.
    #[test]
    fn recovery_resumes_after_a_crash_at_any_step() {
        let folder = tempfile::tempdir().unwrap();
        let config = Config { data_dir: folder.path().into(), ..crate::config::fixture::config() };
        let (first, kept) = make(&config, state("a")).unwrap();
        assert_eq!((stored_identity(&config), kept), (Some(first.identity.clone()), None));
        // Interrupted before the commit point: nothing changes.
        fs::create_dir_all(folder.path().join(STAGING_DIR).join("raft")).unwrap();
        assert_eq!(put_in_place(&config).unwrap(), None);
        assert_eq!(stored_identity(&config), Some(first.identity.clone()));
        // Interrupted at each step after the commit point.
        let mut last = first.identity;
        for step in 0..3 {
            let made = stage(&config, state("b")).unwrap();
            if step > 0 {
                removed::put_aside(&config, "lost").unwrap();
            }
            if step > 1 {
                Keyring::replace(&config.data_dir, &config.data_dir.join(COMMITTED_DIR)).unwrap();
            }
            let kept = put_in_place(&config).unwrap();
            assert_eq!(kept.is_some(), step == 0);
            assert_eq!(stored_identity(&config), Some(made.identity.clone()));
            assert!(made.identity != last && !folder.path().join(COMMITTED_DIR).exists());
            last = made.identity;
        }
        assert_eq!(put_in_place(&config).unwrap(), None, "nothing more is to be done");
    }
}
