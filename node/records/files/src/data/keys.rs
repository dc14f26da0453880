//! The replicated store's keys about the data outside it. They are among the jobs, which no release validates.

use std::collections::BTreeSet;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{Command, DeleteRequest, NodeId, PutRequest, RangeRequest, hex_id};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{DataError, layout::timestamp};

const PREFIX: &str = "autoradio/jobs/data/";
const GAPS: &str = "gaps/";
const LEAVING: &str = "leaving/";
const BACKUP: &str = "last-backup";
const NIGHTLY_BACKUP: &str = "nightly-backup";
const PLACES: &str = "backup-places";
const CONFIRMATION: &str = "delete-expired";

/// The keys that start with `name`, each with the rest of its name. Values that this release cannot read are left out.
fn read<T: DeserializeOwned>(raft: &RaftHandle, name: &str) -> Vec<(String, T)> {
    let key = format!("{PREFIX}{name}");
    let range_end = [key.as_bytes(), &[u8::MAX]].concat().into();
    let request = RangeRequest { key: key.clone().into(), range_end, ..RangeRequest::default() };
    let pairs = raft.read(|machine| machine.range(&request)).into_iter().flat_map(|found| found.kvs);
    let rest = |full: &[u8]| Some(String::from_utf8_lossy(full.strip_prefix(key.as_bytes())?).into_owned());
    pairs.filter_map(|pair| Some((rest(&pair.key)?, serde_json::from_slice(&pair.value).ok()?))).collect()
}

fn put(name: &str, value: &impl Serialize) -> Command {
    let value = serde_json::to_vec(value).expect("plain data always serializes").into();
    Command::Put(PutRequest { key: format!("{PREFIX}{name}").into(), value, ..PutRequest::default() })
}

fn delete(name: &str) -> Command {
    Command::Delete(DeleteRequest { key: format!("{PREFIX}{name}").into(), ..DeleteRequest::default() })
}

async fn propose(raft: &RaftHandle, command: Command) -> Result<(), DataError> {
    raft.propose(command).await.map(drop).map_err(|error| DataError::Blocked(error.to_string()))
}

/// A time for which data may be missing. Times are in milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Gap {
    /// The name of the kind of data.
    pub data: String,
    /// The groups of files that are affected. Empty for all.
    pub groups: Vec<String>,
    /// The name of the node whose own records are affected. Empty for all.
    pub node: String,
    /// The start, or 0 if it is not known.
    pub from_ms: u64,
    /// The end, or 0 while the gap may still be filled.
    pub until_ms: u64,
    /// When the data was given up, if that is after `until_ms`.
    pub lost_ms: u64,
    /// Completes the sentence "… may be missing, because".
    pub reason: String,
    /// The gap exists only once this node is no longer a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without: Option<NodeId>,
}

impl Gap {
    /// A gap in all groups and nodes.
    #[must_use]
    pub fn new(data: &str, from_ms: u64, until_ms: u64, reason: String) -> Self {
        Self { data: data.into(), from_ms, until_ms, reason, ..Self::default() }
    }

    /// The gaps in one kind of data, each with its id.
    #[must_use]
    pub fn all(raft: &RaftHandle, data: &str) -> Vec<(String, Self)> {
        let is_member = |node| raft.with_catalog(|catalog| catalog.members.contains_key(&node));
        let mut gaps = read::<Self>(raft, GAPS);
        gaps.retain(|(_, gap)| gap.data == data && !gap.without.is_some_and(is_member));
        gaps
    }

    /// Whether the gap has ended, and overlaps a time range.
    #[must_use]
    pub fn overlaps(&self, from_ms: u64, until_ms: u64) -> bool {
        self.from_ms < until_ms && from_ms < self.until_ms
    }

    /// The warning for a result that needs the missing data. `what` is a plural, such as "recordings".
    #[must_use]
    pub fn warning(&self, what: &str) -> String {
        let until = timestamp(self.until_ms);
        let time = match self.from_ms {
            0 => format!("before {until}"),
            from_ms => format!("between {} and {until}", timestamp(from_ms)),
        };
        format!("{what} from {time} may be missing, because {}", self.reason)
    }

    /// The command that stores the gap under an id.
    #[must_use]
    pub fn command(&self, id: &str) -> Command {
        put(&format!("{GAPS}{id}"), self)
    }

    /// Stores the gap under an id.
    pub async fn store(&self, raft: &RaftHandle, id: &str) -> Result<(), DataError> {
        propose(raft, self.command(id)).await
    }

    /// Deletes the gap with an id.
    pub async fn forget(raft: &RaftHandle, id: &str) -> Result<(), DataError> {
        propose(raft, delete(&format!("{GAPS}{id}"))).await
    }

    /// Shortens the gaps in one kind of data after a complete backup was restored. `saved_ms` lists times up to which
    /// the backup has all data. A time after the loss says nothing, because the data was already missing then.
    pub async fn fill(raft: &RaftHandle, data: &str, saved_ms: &[u64]) -> Result<(), DataError> {
        for (id, gap) in Self::all(raft, data).into_iter().filter(|(_, gap)| gap.node.is_empty()) {
            let useful = saved_ms.iter().filter(|ms| (gap.from_ms + 1..gap.until_ms.max(gap.lost_ms)).contains(*ms));
            match useful.max().copied() {
                Some(from_ms) if from_ms < gap.until_ms => Self { from_ms, ..gap }.store(raft, &id).await?,
                Some(_) => Self::forget(raft, &id).await?,
                None => {}
            }
        }
        Ok(())
    }
}

/// The members that are handing over their data. `radioctl undrain` ends a hand-over.
#[must_use]
pub fn leaving_nodes(raft: &RaftHandle) -> BTreeSet<NodeId> {
    let is_drained =
        |node: &NodeId| raft.with_catalog(|catalog| catalog.members.get(node).is_some_and(|it| it.drained));
    read(raft, LEAVING).into_iter().map(|(_, node)| node).filter(is_drained).collect()
}

pub(super) async fn begin_leaving(raft: &RaftHandle) -> Result<(), DataError> {
    // An earlier attempt to remove this node may have failed after storing its gaps.
    for (id, _) in read::<Gap>(raft, GAPS).into_iter().filter(|(_, gap)| gap.without == Some(raft.node_id())) {
        Gap::forget(raft, &id).await?;
    }
    propose(raft, put(&format!("{LEAVING}{}", hex_id(raft.node_id())), &raft.node_id())).await
}

/// Deletes the keys of the nodes that have left or are back in service.
pub(super) async fn forget_ended_leaves(raft: &RaftHandle) -> Result<(), DataError> {
    for (name, node) in read::<NodeId>(raft, LEAVING) {
        if !leaving_nodes(raft).contains(&node) {
            propose(raft, delete(&format!("{LEAVING}{name}"))).await?;
        }
    }
    Ok(())
}

/// A complete backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBackup {
    /// When it began, in milliseconds since 1970.
    pub time_ms: u64,
    /// An S3 URL or a folder.
    pub place: String,
    /// The name of the node that made it.
    pub node: String,
}

impl LastBackup {
    /// The last backup of any kind, or the last nightly one.
    #[must_use]
    pub fn read(raft: &RaftHandle, is_nightly: bool) -> Option<Self> {
        read(raft, if is_nightly { NIGHTLY_BACKUP } else { BACKUP }).pop().map(|(_, backup)| backup)
    }

    /// Stores this as the last backup, and possibly as the last nightly one.
    pub async fn store(&self, raft: &RaftHandle, is_nightly: bool) -> Result<(), DataError> {
        if is_nightly {
            propose(raft, put(NIGHTLY_BACKUP, self)).await?;
        }
        propose(raft, put(BACKUP, self)).await
    }

    /// Forgets the last backups, if they were in a place that has lost them.
    pub async fn forget(raft: &RaftHandle, place: &str) -> Result<(), DataError> {
        for (name, is_nightly) in [(NIGHTLY_BACKUP, true), (BACKUP, false)] {
            if Self::read(raft, is_nightly)
                .is_some_and(|last| last.place.trim_end_matches('/') == place.trim_end_matches('/'))
            {
                propose(raft, delete(name)).await?;
            }
        }
        Ok(())
    }
}

/// The places that have had a backup of this cluster, oldest first. Each name tells its place from all others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupPlaces(pub Vec<String>);

impl BackupPlaces {
    /// A script may choose a new folder for each backup.
    const MAX: usize = 100;

    /// `None` until a release that keeps the list has made a backup.
    #[must_use]
    pub fn read(raft: &RaftHandle) -> Option<Self> {
        read(raft, PLACES).pop().map(|(_, places)| places)
    }

    /// Stores the newest names.
    pub async fn store(&self, raft: &RaftHandle) -> Result<(), DataError> {
        propose(raft, put(PLACES, &&self.0[self.0.len().saturating_sub(Self::MAX)..])).await
    }
}

/// An administrator's statement that the clock and the retention settings are right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Confirmation {
    pub time_ms: u64,
    /// A hash of the settings.
    pub rules: u64,
}

impl Confirmation {
    pub(super) fn read(raft: &RaftHandle) -> Option<Self> {
        read(raft, CONFIRMATION).pop().map(|(_, confirmation)| confirmation)
    }

    pub(super) async fn store(self, raft: &RaftHandle) -> Result<(), DataError> {
        propose(raft, put(CONFIRMATION, &self)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_values_are_read() {
        type Values = (Gap, NodeId, LastBackup, Confirmation);
        let (gap, leaving, backup, confirmation): Values =
            serde_json::from_str(include_str!("../../fixtures/keys-v1.json")).unwrap();
        assert_eq!(
            gap.warning("recordings"),
            "recordings from between 2026-12-28T23:20:00Z and 2026-12-28T23:30:00Z may be missing, because their only \
             copy was on host3"
        );
        assert_eq!((gap.without, leaving, backup.node.as_str(), confirmation.rules), (Some(3), 2, "host1", 7));
        assert!(gap.overlaps(0, u64::MAX) && !Gap { until_ms: 0, ..gap }.overlaps(0, u64::MAX));
    }
}
