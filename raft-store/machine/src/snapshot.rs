//! The snapshot format: a format version, a postcard body and a checksum. It is written and read one key at a time, so
//! that file content is never all in memory.

mod input;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read, Write},
};

use bytes::Bytes;
use crc32c::Crc32cWriter;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use self::input::Input;
use crate::{
    Alarm, ClusterId, ContentStore, LeaseId, Level, Machine, NodeId, Revision, Value,
    audit::Audit,
    auth::{Auth, AuthState},
    file::is_file_chunk,
    mvcc::{Mvcc, Version},
};

/// The snapshot format that this version writes, and the newest that it reads. Members exchange snapshots, so a new
/// format may be written only once the cluster's [`Level`] guarantees that every member can read it.
const FORMAT: u8 = 5;

/// A snapshot that cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A newer version wrote the snapshot.
    #[error(
        "the snapshot has format {found}, but this version only reads formats up to {known}; upgrade autoradio first"
    )]
    Newer {
        /// The snapshot's format version.
        found: u8,
        /// The newest format that this version reads.
        known: u8,
    },
    /// The snapshot is truncated or corrupt.
    #[error("the snapshot is damaged: {0}")]
    Damaged(String),
    /// Reading the snapshot failed.
    #[error("the snapshot cannot be read: {0}")]
    Io(#[from] io::Error),
}

/// The header that all snapshot formats share. It is followed by the keys, each with its versions.
#[derive(Serialize, Deserialize)]
struct Head {
    cluster_id: Option<ClusterId>,
    current: Revision,
    compacted: Revision,
    key_count: usize,
}

/// The section after the keys, in every format.
#[derive(Serialize, Deserialize)]
struct Since1 {
    leases: Vec<(LeaseId, i64)>,
    removed: OrdSet<NodeId>,
}

/// The section that was added in snapshot format 2. A new field must go at the end, and requires a new format version.
#[derive(Default, Serialize, Deserialize)]
struct Since2 {
    alarms: BTreeSet<Alarm>,
}

/// The section added in format 4.
#[derive(Default, Serialize, Deserialize)]
struct Since4 {
    auth: AuthState,
    audit: Audit,
}

/// The section added in format 5.
#[derive(Default, Serialize, Deserialize)]
struct Since5 {
    level: Level,
    known: OrdMap<NodeId, Level>,
}

/// The section added in format 3.
#[derive(Default, Serialize, Deserialize)]
struct Since3 {
    trust: crate::Trust,
}

impl Machine {
    /// Writes the state: a format version first, a checksum last.
    ///
    /// # Errors
    /// Writing to `out` fails, or file content cannot be read.
    pub fn write_snapshot(&self, out: &mut dyn Write) -> io::Result<()> {
        self.encode(self.store.len(), out)
    }

    /// Like [`Machine::write_snapshot`], but returns the snapshot as bytes. Intended for a state whose values are all
    /// in memory.
    ///
    /// # Panics
    /// If file content in a [`ContentStore`] cannot be read.
    #[must_use]
    pub fn to_snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.write_snapshot(&mut bytes).expect("values in memory can be read, and a vector takes all bytes");
        bytes
    }

    /// A snapshot without any keys. It holds the part of the state that [`Machine::records`] omits.
    #[must_use]
    pub fn rest_to_snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode(0, &mut bytes).expect("no value is read, and a vector takes all bytes");
        bytes
    }

    /// Writes the state with its first `key_count` keys.
    fn encode(&self, key_count: usize, out: &mut dyn Write) -> io::Result<()> {
        let mut out = Crc32cWriter::new(out);
        let (current, compacted) = (self.store.current(), self.store.compacted());
        write_part(&mut out, &(FORMAT, Head { cluster_id: self.cluster_id, current, compacted, key_count }))?;
        for (key, versions) in self.store.versions().take(key_count) {
            let load = |version: &Version| Ok(version.with(version.value.as_ref().map(Value::load).transpose()?));
            write_part(&mut out, &(key, versions.into_iter().map(load).collect::<io::Result<Vec<_>>>()?))?;
        }
        let leases = self.leases.iter().map(|(id, lease)| (*id, lease.ttl_s)).collect();
        write_part(&mut out, &Since1 { leases, removed: self.removed.clone() })?;
        write_part(&mut out, &Since2 { alarms: self.alarms.clone() })?;
        write_part(&mut out, &Since3 { trust: (*self.trust).clone() })?;
        write_part(&mut out, &Since4 { auth: self.auth.state().clone(), audit: self.audit.clone() })?;
        write_part(&mut out, &Since5 { level: self.level, known: self.member_levels.clone() })?;
        let checksum = out.crc32c();
        out.write_all(&checksum.to_be_bytes())
    }

    /// Decodes the output of [`Machine::to_snapshot`], and keeps all values in memory.
    pub fn from_snapshot(mut bytes: &[u8]) -> Result<Self, SnapshotError> {
        Self::read_snapshot(&mut bytes, None)
    }

    /// Reads the output of [`Machine::write_snapshot`]. File content goes into `content_store`, if that is given.
    pub fn read_snapshot(
        source: &mut dyn Read,
        content_store: Option<&dyn ContentStore>,
    ) -> Result<Self, SnapshotError> {
        let mut input = Input::new(source);
        let format = match input.take::<u8>()? {
            0 => return Err(SnapshotError::Damaged("it has no format version".into())),
            found if found > FORMAT => return Err(SnapshotError::Newer { found, known: FORMAT }),
            found => found,
        };
        let head: Head = input.take()?;
        let mut keys = BTreeMap::new();
        for _ in 0..head.key_count {
            let (key, versions): (Bytes, Vec<Version<Bytes>>) = input.take()?;
            let content_store = content_store.filter(|_| is_file_chunk(&key));
            let keep = |mut version: Version<Bytes>| {
                let mut value = version.value.take().map(Value::Resident);
                if let (Some(value), Some(store)) = (&mut value, content_store) {
                    value.offload(store);
                }
                version.with(value)
            };
            keys.insert(key, versions.into_iter().map(keep).collect());
        }
        let since1: Since1 = input.take()?;
        let since2: Since2 = if format >= 2 { input.take()? } else { Since2::default() };
        let since3: Since3 = if format >= 3 { input.take()? } else { Since3::default() };
        let since4: Since4 = if format >= 4 { input.take()? } else { Since4::default() };
        let since5: Since5 = if format >= 5 { input.take()? } else { Since5::default() };
        input.verify_checksum()?;
        let store = Mvcc::from_parts(keys, head.current, head.compacted);
        let mut machine =
            Self::from_parts(store, head.cluster_id, since1.leases, since1.removed, since2.alarms, since3.trust.into());
        machine.auth = Auth::new(since4.auth);
        machine.audit = since4.audit;
        (machine.level, machine.member_levels) = (since5.level, since5.known);
        Ok(machine)
    }
}

fn write_part(out: &mut impl Write, part: &impl Serialize) -> io::Result<()> {
    out.write_all(&postcard::to_vec(part).map_err(io::Error::other)?)
}
