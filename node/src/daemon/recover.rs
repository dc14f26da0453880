//! New clusters of old states: from a backup, or, where a majority is lost for good, from what the last node has. Both have
//! a new cluster id and new node ids, so that no node of before is let in, or lets in, by mistake.
//!
//! The new node is made whole in a folder of its own. Until that gets its last name, all is as before; from then on the new one
//! is put in its place, now or at the next start, wherever the power, a signal or a disk broke it off.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use autoradio_cluster::trust::Keyring;
use autoradio_machine::{Machine, Member, hex_id};
use autoradio_store::{Consensus, Identity};

use super::{Founding, StartError, identity, removed};
use crate::config::Config;

/// The folder in which a new node is made, and what it is called when it is whole.
const MAKING: &str = "reborn.making";
/// See [`MAKING`].
const MADE: &str = "reborn";

/// A cluster that was made of a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Made {
    pub(super) identity: Identity,
    pub(super) revision: i64,
    pub(super) mounts: usize,
}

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

/// Makes the folder of a new cluster's only node with this state; what was there before it is kept where it is told. Blocks.
pub(super) fn make(config: &Config, state: Machine) -> Result<(Made, Option<PathBuf>), StartError> {
    let made = make_beside(config, state)?;
    Ok((made, put_in_place(config)?))
}

/// Makes all of it, and decides.
fn make_beside(config: &Config, state: Machine) -> Result<Made, StartError> {
    let (making, io) = (config.data_dir.join(MAKING), failed(&config.data_dir));
    clear(&making).and_then(|()| clear(&config.data_dir.join(MADE))).map_err(&io)?;
    DirBuilder::new().recursive(true).mode(0o700).create(&making).map_err(&io)?;
    let beside = Config { data_dir: making.clone(), ..config.clone() };
    let Founding { identity, members, .. } = identity::alone(&beside)?;
    let first = members.into_iter().next().expect("a node that is alone is the one in the list");
    let member =
        Member { id: first.id, name: first.name, peer_urls: vec![first.peer_url.clone()], ..Member::default() };
    let state = state.reborn(identity.cluster_id, &member);
    Consensus::seed(&identity::raft_dir(&beside), &identity, &first.peer_url, &state)?;
    fs::rename(&making, config.data_dir.join(MADE)).and_then(|()| sync(&config.data_dir)).map_err(&io)?;
    tracing::warn!(
        cluster = %hex_id(identity.cluster_id),
        node = %hex_id(identity.node_id),
        revision = state.revision(),
        "a new cluster is made of an old state"
    );
    Ok(Made { identity, revision: state.revision(), mounts: state.catalog().mounts.len() })
}

fn sync(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Puts a new node that was made whole in its place; where the one before it is kept, if there was one. Begins anew wherever it was
/// broken off, and does nothing where there is no new node. Blocks.
pub(super) fn put_in_place(config: &Config) -> Result<Option<PathBuf>, StartError> {
    let (made, io) = (config.data_dir.join(MADE), failed(&config.data_dir));
    let (new, own) = (made.join("raft"), identity::raft_dir(config));
    let mut kept = None;
    if new.exists() {
        if own.exists() {
            kept = Some(removed::put_aside(config, "lost").map_err(&io)?);
        }
        Founding::forget(&config.data_dir).map_err(&io)?;
        // Certificates of the cluster before are of no use in this one.
        Keyring::replace(&config.data_dir, &made)?;
        // Last: who finds it there finds all the rest.
        fs::rename(&new, &own).and_then(|()| sync(&config.data_dir)).map_err(&io)?;
    }
    clear(&made).map_err(&io)?;
    Ok(kept)
}

/// Finishes what was broken off, before a node starts.
pub(super) async fn finish(config: &Config) -> Result<(), StartError> {
    let config = config.clone();
    let kept = tokio::task::spawn_blocking(move || put_in_place(&config)).await;
    if let Some(kept) = kept.map_err(|error| StartError::Part { part: "the recovery", reason: error.to_string() })?? {
        tracing::warn!(kept = %kept.display(), "a recovery that was broken off is finished; what there was is kept");
    }
    Ok(())
}

/// Makes a new cluster of what is in this node's folder, which is kept beside. The node must have stopped.
pub(super) async fn recover(config: &Config) -> Result<(Made, PathBuf), StartError> {
    let saved = Consensus::salvage(&identity::raft_dir(config)).await?;
    let config = config.clone();
    let made = tokio::task::spawn_blocking(move || {
        let (made, kept) = make(&config, saved.machine)?;
        // Told where it was put, if it was put anywhere: it was read a moment ago.
        Ok((made, kept.unwrap_or(config.data_dir)))
    });
    made.await.map_err(|error| StartError::Part { part: "the recovery", reason: error.to_string() })?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(key: &str) -> Machine {
        let mut machine = Machine::default();
        let put = autoradio_machine::PutRequest { key: key.to_owned().into(), ..Default::default() };
        assert!(machine.apply(1, &autoradio_machine::Command::Put(put)).result.is_ok());
        machine
    }

    fn lives(config: &Config) -> Option<Identity> {
        Consensus::identity(&identity::raft_dir(config)).unwrap()
    }

    /// Broken off between two of its steps, a recovery left a node without a folder, or with another cluster's certificates.
    #[test]
    fn a_new_node_is_put_in_its_place_from_wherever_it_was_broken_off() {
        let folder = tempfile::tempdir().unwrap();
        let config = Config { data_dir: folder.path().into(), ..crate::config::fixture::config() };
        let (first, kept) = make(&config, state("a")).unwrap();
        assert_eq!((lives(&config), kept), (Some(first.identity.clone()), None));
        // Broken off before it was whole: all is as before.
        fs::create_dir_all(folder.path().join(MAKING).join("raft")).unwrap();
        assert_eq!(put_in_place(&config).unwrap(), None);
        assert_eq!(lives(&config), Some(first.identity.clone()));
        // After: at each of the steps that follow.
        let mut last = first.identity;
        for step in 0..3 {
            let made = make_beside(&config, state("b")).unwrap();
            if step > 0 {
                removed::put_aside(&config, "lost").unwrap();
            }
            if step > 1 {
                Keyring::replace(&config.data_dir, &config.data_dir.join(MADE)).unwrap();
            }
            let kept = put_in_place(&config).unwrap();
            assert_eq!(kept.is_some(), step == 0);
            assert_eq!(lives(&config), Some(made.identity.clone()));
            assert!(made.identity != last && !folder.path().join(MADE).exists());
            last = made.identity;
        }
        assert_eq!(put_in_place(&config).unwrap(), None, "nothing more is to be done");
    }
}
