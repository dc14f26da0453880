//! Reads the state from an autoradio backup or from a snapshot of a real etcd.

use std::collections::BTreeMap;

use autoradio_machine::{
    EtcdState, EventKind, KeyValue, Level, Machine, Permission, PermissionKind, Record, SnapshotError, User,
};
use autoradio_proto::etcd::{authpb, authpb::permission::Type, mvccpb};
use prost::Message;
use sha2::{Digest, Sha256};

use super::{
    DIGEST_BYTES, OWN_BUCKET, OWN_KEY,
    bolt::{BoltError, Reader, Writer},
    first_format,
    records::{Lease, SEPARATOR, TOMBSTONE},
};

/// A file that cannot be read as a backup.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file is not a snapshot.
    #[error("this is not a snapshot; use a file made by radioctl backup or etcdctl snapshot save")]
    NotASnapshot,
    /// The file is a raw copy of etcd's database, which may have changed while it was copied.
    #[error(
        "this file is a copy of etcd's database and has no checksum, so it may be incomplete; take a snapshot \
         instead: etcdctl snapshot save FILE"
    )]
    RawDatabase,
    /// The file is truncated.
    #[error("the snapshot is cut off: it has {found} bytes, and should have {wanted}; use another copy")]
    Truncated {
        /// The actual size in bytes.
        found: u64,
        /// The expected size in bytes.
        wanted: u64,
    },
    /// The checksum does not match.
    #[error("the snapshot is damaged: its SHA-256 is wrong; use another copy")]
    Digest,
    /// A database page is corrupt.
    #[error("the snapshot was already damaged when it was created: {0}")]
    Database(BoltError),
    /// A record cannot be decoded.
    #[error("the snapshot contains an invalid record in the bucket {bucket}")]
    Record {
        /// The bucket that contains the record.
        bucket: &'static str,
    },
    /// The backup's cluster used features that this version does not know.
    #[error(
        "the backup needs feature level {0}, but this version of autoradio supports only level {latest}; upgrade this \
         node, or use a backup from before the cluster's upgrade",
        latest = Level::LATEST
    )]
    LevelTooHigh(Level),
    /// The autoradio-specific state cannot be decoded.
    #[error("the snapshot cannot be read: {0}")]
    State(#[from] SnapshotError),
}

impl From<BoltError> for FileError {
    fn from(damage: BoltError) -> Self {
        match damage {
            BoltError::NotBolt => Self::NotASnapshot,
            BoltError::Truncated { found, wanted } => Self::Truncated { found, wanted: wanted + DIGEST_BYTES as u64 },
            damage @ BoltError::Page { .. } => Self::Database(damage),
        }
    }
}

/// Verifies a backup file and returns the state in it.
///
/// # Errors
/// [`FileError`]: what is wrong with the file.
pub fn read(file: &[u8]) -> Result<Machine, FileError> {
    if first_format::is_first_format(file) {
        return first_format::read(file);
    }
    let reader = Reader::new(file)?;
    let (found, wanted) = (file.len() as u64, reader.bytes() + DIGEST_BYTES as u64);
    if found == reader.bytes() || found > wanted {
        return Err(FileError::RawDatabase);
    }
    let digest = file.split_last_chunk::<DIGEST_BYTES>().filter(|_| found == wanted);
    let (database, digest) = digest.ok_or(FileError::Truncated { found, wanted })?;
    if Sha256::digest(database)[..] != *digest {
        return Err(FileError::Digest);
    }
    let records = read_bucket(&reader, "key", record)?;
    // Read the autoradio bucket only if the database is unchanged since autoradio wrote it. The bucket is stale if an
    // etcd was restored from the backup and has written since.
    if reader.transaction() == Writer::TRANSACTION {
        let own = read_bucket(&reader, OWN_BUCKET, |key, value| (key == OWN_KEY.as_bytes()).then(|| value.to_vec()))?;
        if let Some(rest) = own.first() {
            let machine = Machine::from_records(rest, records)?;
            // The snapshot format can be the same at a higher level, but this version could not apply any command.
            let level = machine.level();
            return if level > Level::LATEST { Err(FileError::LevelTooHigh(level)) } else { Ok(machine) };
        }
    }
    read_etcd_buckets(&reader, records)
}

/// Decodes all records of a bucket. A missing bucket counts as empty.
fn read_bucket<T>(
    reader: &Reader<'_>,
    bucket: &'static str,
    read: impl Fn(&[u8], &[u8]) -> Option<T>,
) -> Result<Vec<T>, FileError> {
    let Some(found) = reader.bucket(bucket)? else { return Ok(Vec::new()) };
    let one = |pair: Result<(&[u8], &[u8]), BoltError>| {
        let (key, value) = pair?;
        read(key, value).ok_or(FileError::Record { bucket })
    };
    found.pairs().map(one).collect()
}

/// Decodes etcd's revision key into the main revision and the sub-revision.
fn revision(bytes: &[u8]) -> Option<(i64, u32)> {
    let (main, rest) = bytes.split_first_chunk()?;
    let (separator, sub) = rest.split_first()?;
    let (main, sub) = (i64::from_be_bytes(*main), u64::from_be_bytes(sub.try_into().ok()?));
    (*separator == SEPARATOR && main >= 0).then_some((main, u32::try_from(sub).ok()?))
}

fn record(revision_key: &[u8], value: &[u8]) -> Option<Record> {
    let (revision_key, kind) = match revision_key.split_last() {
        Some((&TOMBSTONE, revision_key)) if revision_key.len() == 17 => (revision_key, EventKind::Delete),
        _ => (revision_key, EventKind::Put),
    };
    let (mod_revision, sub) = revision(revision_key)?;
    let mvccpb::KeyValue { key, create_revision, version, value, lease, .. } = mvccpb::KeyValue::decode(value).ok()?;
    let kv = KeyValue { key, value, create_revision, mod_revision, version, lease };
    Some(Record { kind, sub, kv })
}

fn read_etcd_buckets(reader: &Reader<'_>, records: Vec<Record>) -> Result<Machine, FileError> {
    let lease = |_: &[u8], value: &[u8]| Lease::decode(value).ok().map(|lease| (lease.id, lease.ttl_s));
    let pair = |key: &[u8], value: &[u8]| Some((key.to_vec(), value.to_vec()));
    let meta: BTreeMap<_, _> = read_bucket(reader, "meta", pair)?.into_iter().collect();
    let auth: BTreeMap<_, _> = read_bucket(reader, "auth", pair)?.into_iter().collect();
    // Count a scheduled compaction even if it is unfinished, because clients have already seen it.
    let compacted = ["scheduledCompactRev", "finishedCompactRev"]
        .into_iter()
        .filter_map(|name| Some(revision(meta.get(name.as_bytes())?)?.0))
        .max();
    let auth_revision = auth.get(&b"authRevision"[..]).and_then(|bytes| bytes.as_slice().try_into().ok());
    Ok(Machine::from_etcd(EtcdState {
        records,
        compacted: compacted.unwrap_or(-1),
        leases: read_bucket(reader, "lease", lease)?,
        auth_enabled: auth.get(&b"authEnabled"[..]).is_some_and(|value| value[..] == [1]),
        auth_revision: auth_revision.map_or(0, u64::from_be_bytes),
        users: read_bucket(reader, "authUsers", user)?.into_iter().collect(),
        roles: read_bucket(reader, "authRoles", role)?.into_iter().collect(),
    }))
}

fn user(name: &[u8], value: &[u8]) -> Option<(String, User)> {
    let authpb::User { password, roles, options, .. } = authpb::User::decode(value).ok()?;
    let has_password = !options.is_some_and(|options| options.no_password);
    let password = String::from_utf8(password.into()).ok()?;
    let user = User { password_hash: has_password.then_some(password), roles: roles.into_iter().collect() };
    Some((String::from_utf8(name.into()).ok()?, user))
}

fn role(name: &[u8], value: &[u8]) -> Option<(String, Vec<Permission>)> {
    let permission = |one: authpb::Permission| {
        let kind = match Type::try_from(one.perm_type).ok()? {
            Type::Read => PermissionKind::Read,
            Type::Write => PermissionKind::Write,
            Type::Readwrite => PermissionKind::ReadWrite,
        };
        Some(Permission { kind, key: one.key, range_end: one.range_end })
    };
    let role = authpb::Role::decode(value).ok()?;
    let permissions = role.key_permission.into_iter().map(permission).collect::<Option<_>>()?;
    Some((String::from_utf8(name.into()).ok()?, permissions))
}

#[cfg(test)]
mod tests;
