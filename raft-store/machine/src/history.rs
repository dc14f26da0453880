//! Converts the state to and from etcd's database layout. The state is split into two parts: the key versions, which
//! etcd also stores, and everything else.

use std::{collections::BTreeMap, io, sync::Arc};

use bytes::Bytes;

use crate::{
    EventKind, KeyValue, LeaseId, Machine, Permission, Revision, SnapshotError, User, Value,
    auth::{Auth, AuthState},
    machine::{LEASE_TTL_MAX_S, LEASE_TTL_MIN_S},
    mvcc::{Mvcc, Version},
};

/// One stored version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Whether the key was put or deleted.
    pub kind: EventKind,
    /// The index of this change within its revision.
    pub sub: u32,
    /// The key-value pair. For a delete, only the key and the mod revision are set.
    pub kv: KeyValue,
}

/// A [`Record`] whose value has not been read yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// The record, with an empty value.
    pub record: Record,
    /// The record's value, which may be on disk.
    pub value: Value,
}

impl StoredRecord {
    /// The record with its value.
    ///
    /// # Errors
    /// See [`Value::load`].
    pub fn load(self) -> io::Result<Record> {
        let Self { mut record, value } = self;
        record.kv.value = value.load()?;
        Ok(record)
    }
}

/// The data that can be imported from an etcd database.
#[derive(Clone, Debug, Default)]
pub struct EtcdState {
    /// All versions of all keys.
    pub records: Vec<Record>,
    /// The revision up to which history was compacted; -1 for never.
    pub compacted: Revision,
    /// Leases, with their time to live in seconds.
    pub leases: Vec<(LeaseId, i64)>,
    /// Whether auth is enabled.
    pub auth_enabled: bool,
    /// etcd's auth revision.
    pub auth_revision: u64,
    /// Users by name.
    pub users: BTreeMap<String, User>,
    /// Permissions by role.
    pub roles: BTreeMap<String, Vec<Permission>>,
}

impl Machine {
    /// All stored versions, in the order in which they were written.
    #[must_use]
    pub fn records(&self) -> Vec<StoredRecord> {
        let mut records = Vec::new();
        for (key, versions) in self.store.versions() {
            records.extend(versions.into_iter().map(|version| {
                let kv = KeyValue {
                    key: key.clone(),
                    value: Bytes::new(),
                    create_revision: version.create_revision,
                    mod_revision: version.mod_revision,
                    version: version.version,
                    lease: version.lease,
                };
                let kind = if version.value.is_some() { EventKind::Put } else { EventKind::Delete };
                let value = version.value.clone().unwrap_or_default();
                StoredRecord { record: Record { kind, sub: version.sub, kv }, value }
            }));
        }
        records.sort_unstable_by_key(|stored| write_order(&stored.record));
        records
    }

    /// Rebuilds the state from the outputs of [`Machine::rest_to_snapshot`] and [`Machine::records`].
    pub fn from_records(rest: &[u8], records: Vec<Record>) -> Result<Self, SnapshotError> {
        let rest = Self::from_snapshot(rest)?;
        let (current, compacted) = (rest.store.current(), rest.store.compacted());
        if records.iter().any(|record| record.kv.mod_revision > current) {
            return Err(SnapshotError::Damaged(format!("it holds changes after its last revision, {current}")));
        }
        let store = Mvcc::from_parts(by_key(records), current, compacted);
        let ttls = rest.leases.iter().map(|(id, lease)| (*id, lease.ttl_s)).collect();
        let machine = Self::from_parts(store, rest.cluster_id, ttls, rest.removed, rest.alarms, rest.trust);
        Ok(Self { auth: rest.auth, audit: rest.audit, level: rest.level, member_levels: rest.member_levels, ..machine })
    }

    /// Imports etcd's data. The result belongs to no cluster until [`Machine::into_new_cluster`] is called.
    #[must_use]
    pub fn from_etcd(etcd: EtcdState) -> Self {
        let newest = etcd.records.iter().map(|record| record.kv.mod_revision).max().unwrap_or(0);
        let current = newest.max(etcd.compacted).max(1);
        let store = Mvcc::from_parts(by_key(etcd.records), current, etcd.compacted);
        let ttls = etcd.leases.into_iter().map(|(id, ttl_s)| (id, ttl_s.clamp(LEASE_TTL_MIN_S, LEASE_TTL_MAX_S)));
        let role = |permissions: Vec<Permission>| {
            permissions.into_iter().map(|one| ((one.key, one.range_end), one.kind)).collect::<BTreeMap<_, _>>()
        };
        let roles = etcd.roles.into_iter().map(|(name, permissions)| (name, role(permissions)));
        let auth = AuthState {
            enabled: etcd.auth_enabled,
            revision: etcd.auth_revision.max(1),
            users: etcd.users.into(),
            roles: Arc::new(roles.collect()),
            ..AuthState::default()
        };
        let machine =
            Self::from_parts(store, None, ttls.collect(), Default::default(), Default::default(), Default::default());
        Self { auth: Auth::new(auth), ..machine }
    }
}

fn write_order(record: &Record) -> (Revision, u32) {
    (record.kv.mod_revision, record.sub)
}

/// Groups versions by key. If a revision changed a key more than once, the last change wins.
fn by_key(mut records: Vec<Record>) -> BTreeMap<Bytes, Vec<Version>> {
    records.sort_by_key(write_order);
    let mut keys: BTreeMap<Bytes, Vec<Version>> = BTreeMap::new();
    for Record { kind, sub, kv } in records {
        let KeyValue { key, value, create_revision, mod_revision, version, lease } = kv;
        let value = (kind == EventKind::Put).then_some(Value::Resident(value));
        let versions = keys.entry(key).or_default();
        versions.pop_if(|last| last.mod_revision == mod_revision);
        versions.push(Version { mod_revision, sub, create_revision, version, lease, value });
    }
    keys
}
