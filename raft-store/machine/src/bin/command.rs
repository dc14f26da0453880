//! The command that restores items, or removes them from the bin for good.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{BinEntry, BinId};
use crate::{
    Budget, Identity, Machine, Mount, MountIdentity, MountName, PutRequest, Refusal, Response, library::LibraryWrite,
    quota,
};

/// Changes the library and one mount, and deletes entries of the bin, all atomically. An interruption therefore cannot
/// leave an item in both places, or without its identity. Needs [`crate::Level::NINTH`].
///
/// The response is [`Response::Txn`]. Its `succeeded` is false, and nothing is written, if one of the entries is gone,
/// or if a key was written after the revision on which `library` is based.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BinWrite {
    /// The caller needs the permission for this write, which may be empty.
    pub(crate) library: LibraryWrite,
    pub(crate) mount: Option<RestoredMount>,
    /// The ids of the entries that leave the bin.
    entries: Vec<String>,
    /// The ids of further entries that must not be gone. They stay.
    required: Vec<String>,
}

/// A mount that is restored, or that gets DJs or shows back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredMount {
    name: MountName,
    pub(crate) put: PutRequest,
    /// Whether the mount must exist already. A concurrent deletion is no write of its key.
    exists: bool,
    /// The JSON of a [`MountIdentity`] that has the ids to restore. The log's encoding cannot hold that type.
    identity: Option<String>,
}

impl RestoredMount {
    /// Creates a mount. Without an identity, it gets a new one.
    #[must_use]
    pub fn new(name: &MountName, mount: &Mount, identity: Option<&MountIdentity>) -> Self {
        let put = PutRequest { key: name.key(), value: mount.to_json(), ..PutRequest::default() };
        let identity = identity.cloned().map(|mut identity| {
            identity.djs.retain(|dj, _| mount.djs.contains_key(dj));
            serde_json::to_string(&identity).expect("plain data always serializes")
        });
        Self { name: name.clone(), put, exists: false, identity }
    }

    /// Changes a mount that has the identity `current`. `djs` holds the identities of the DJs who return.
    #[must_use]
    pub fn changed(
        name: &MountName,
        mount: &Mount,
        current: Option<&MountIdentity>,
        djs: BTreeMap<String, Identity>,
    ) -> Self {
        let identity = current.cloned().map(|mut identity| {
            identity.djs.extend(djs);
            identity
        });
        Self { exists: true, ..Self::new(name, mount, identity.as_ref()) }
    }

    /// The write of the mount's key.
    pub fn put_mut(&mut self) -> &mut PutRequest {
        &mut self.put
    }

    fn identity(&self) -> Option<MountIdentity> {
        MountIdentity::from_json(self.identity.as_ref()?.as_bytes()).ok()
    }
}

impl LibraryWrite {
    /// Also replaces a track or a playlist in the bin, unless it has left. Needs [`crate::Level::ELEVENTH`].
    #[must_use]
    pub fn binned(self, id: BinId, entry: &BinEntry) -> Self {
        match entry.to_json() {
            Some(json) => self.with_bin_entry(&id.to_string(), json),
            None => self,
        }
    }
}

impl BinWrite {
    /// The most entries that one command deletes.
    pub const ENTRIES_MAX: usize = LibraryWrite::ENTRIES_MAX;

    /// Builds the command.
    #[must_use]
    pub fn new(library: LibraryWrite, mount: Option<RestoredMount>, entries: &[BinId]) -> Self {
        Self { library, mount, entries: entries.iter().map(ToString::to_string).collect(), required: Vec::new() }
    }

    /// Makes the command depend on these entries, without deleting them.
    #[must_use]
    pub fn while_in_bin(self, entries: &[BinId]) -> Self {
        Self { required: entries.iter().map(ToString::to_string).collect(), ..self }
    }

    /// The most bytes that the command can add to the store.
    pub(crate) fn cost(&self) -> u64 {
        self.library.cost() + self.mount.as_ref().map_or(0, |mount| quota::put_cost(&mount.put))
    }
}

impl Machine {
    pub(crate) fn write_bin(&mut self, write: &BinWrite, budget: &mut Budget) -> Result<Response, Refusal> {
        if write.entries.len().max(write.required.len()) > BinWrite::ENTRIES_MAX {
            return Err(Refusal::TooManyOps);
        }
        let key_of = |id: &String| Bytes::from([super::PREFIX, id].concat());
        // `None` if the key does not exist.
        let is_unchanged =
            |key: &[u8]| Some(self.store.get(key)?.version.mod_revision <= write.library.read_revision());
        let is_current = write.entries.iter().chain(&write.required).all(|id| is_unchanged(&key_of(id)) == Some(true))
            && write.mount.iter().all(|it| is_unchanged(&it.put.key) == it.exists.then_some(true));
        if !is_current {
            return Ok(Response::Txn { succeeded: false, responses: Vec::new() });
        }
        let response = self.write_library(&write.library)?;
        if matches!(response, Response::Txn { succeeded: true, .. }) {
            if let Some(mount) = &write.mount {
                self.put(&mount.put, budget)?;
            }
            write.entries.iter().for_each(|id| self.store.delete(&key_of(id)));
        }
        Ok(response)
    }

    /// Replaces the identities that a mount and its DJs have just got with those that the command restores.
    pub(crate) fn restore_identities(&mut self, write: &BinWrite) {
        let Some(mount) = write.mount.as_ref().filter(|it| self.store.pending().contains(&it.put.key)) else { return };
        if let Some(saved) = mount.identity() {
            self.adopt_identity(&mount.name, saved, !mount.exists);
        }
    }
}
