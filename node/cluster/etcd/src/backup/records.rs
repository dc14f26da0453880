//! Converts the state into etcd's buckets and records, following etcd's `server/storage/schema` and `mvcc`.

use std::sync::{Arc, OnceLock};

use autoradio_machine::{
    Alarm, AlarmKind, EventKind, Machine, Member, Permission, PermissionKind, Record, StoredRecord, User, Value,
};
use autoradio_proto::etcd::{
    authpb::{self, UserAddOptions, permission::Type},
    etcdserverpb::{AlarmMember, AlarmType},
    mvccpb,
};
use bytes::Bytes;
use prost::Message;
use serde_json::json;

use super::{
    OWN_BUCKET, OWN_KEY, Position,
    bolt::{Pairs, SortedPairs},
};

type Pair = (Vec<u8>, Vec<u8>);

/// etcd's `leasepb.Lease`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Lease {
    #[prost(int64, tag = "1")]
    pub(super) id: i64,
    /// The granted TTL in seconds.
    #[prost(int64, tag = "2")]
    pub(super) ttl_s: i64,
}

/// Separates the main revision from the sub-revision in a revision key.
pub(super) const SEPARATOR: u8 = b'_';
/// Appended to the revision key of a deletion.
pub(super) const TOMBSTONE: u8 = b't';

/// Encodes etcd's revision key. `sub` is the change's position within the revision.
pub(super) fn revision(main: i64, sub: u32) -> Vec<u8> {
    [&main.to_be_bytes()[..], &[SEPARATOR], &u64::from(sub).to_be_bytes()].concat()
}

/// Holds the error if a value could not be read while building a page. If an error is set, the page is invalid and must
/// not be used.
pub(super) type ReadFailure = Arc<OnceLock<String>>;

/// All key versions, ordered by revision. A value is read only when its page is built, because file content is on disk.
struct Keys {
    versions: Vec<(Vec<u8>, mvccpb::KeyValue, Value)>,
    failure: ReadFailure,
}

impl Keys {
    fn new(records: Vec<StoredRecord>, failure: ReadFailure) -> Self {
        let one = |StoredRecord { record: Record { kind, sub, kv }, value: stored }| {
            let mut revision_key = revision(kv.mod_revision, sub);
            if kind == EventKind::Delete {
                revision_key.push(TOMBSTONE);
                return (revision_key, mvccpb::KeyValue { key: kv.key, ..mvccpb::KeyValue::default() }, stored);
            }
            let autoradio_machine::KeyValue { key, value, create_revision, mod_revision, version, lease } = kv;
            (revision_key, mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease }, stored)
        };
        Self { versions: records.into_iter().map(one).collect(), failure }
    }
}

impl SortedPairs for Keys {
    fn count(&self) -> usize {
        self.versions.len()
    }

    fn lengths(&self, index: usize) -> (usize, usize) {
        let (revision_key, kv, value) = &self.versions[index];
        // Compute the encoded size of the value field: a one-byte tag, the length and the bytes. Protobuf omits an
        // empty field.
        let field = if value.is_empty() { 0 } else { 1 + prost::length_delimiter_len(value.len()) + value.len() };
        (revision_key.len(), kv.encoded_len() + field)
    }

    fn put_key(&self, index: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.versions[index].0);
    }

    fn put_value(&self, index: usize, out: &mut Vec<u8>) {
        let (_, kv, value) = &self.versions[index];
        match value.load() {
            Ok(value) => mvccpb::KeyValue { value, ..kv.clone() }.encode(out).expect("a Vec grows as needed"),
            Err(error) => {
                self.failure.get_or_init(|| error.to_string());
            }
        }
    }
}

/// All buckets of etcd 3.4 to 3.6, plus the autoradio bucket.
pub(super) fn buckets(machine: &Machine, position: Position, failure: ReadFailure) -> Vec<(&'static str, Pairs)> {
    let catalog = machine.catalog();
    let members: Vec<&Member> = catalog.members.values().map(AsRef::as_ref).collect();
    let own = vec![(OWN_KEY.into(), machine.rest_to_snapshot())];
    let small = |name, mut pairs: Vec<Pair>| {
        pairs.sort();
        (name, Box::new(pairs) as Pairs)
    };
    vec![
        ("key", Box::new(Keys::new(machine.records(), failure))),
        small("meta", meta(machine, position, &members)),
        small("lease", machine.leases().iter().map(|lease| lease_pair(lease.id, lease.ttl_s)).collect()),
        small("alarm", machine.alarms().iter().map(alarm_pair).collect()),
        // The `cluster` bucket is for the cluster version. Leave it empty, because a restored etcd of any release
        // determines the cluster version itself.
        small("cluster", Vec::new()),
        small("members", members.iter().map(|member| member_pair(member)).collect()),
        small("members_removed", machine.removed().map(|id| (format!("{id:x}").into(), b"removed".into())).collect()),
        small("auth", auth(machine)),
        small("authUsers", machine.auth_users().map(|(name, user)| user_pair(name, user)).collect()),
        small("authRoles", machine.auth_roles().filter_map(|name| role_pair(machine, name)).collect()),
        small(OWN_BUCKET, own),
    ]
}

fn number(name: &str, number: u64) -> Pair {
    (name.into(), number.to_be_bytes().into())
}

fn meta(machine: &Machine, position: Position, members: &[&Member]) -> Vec<Pair> {
    let voters: Vec<u64> = members.iter().filter(|member| !member.learner).map(|member| member.id).collect();
    let mut pairs = vec![
        number("consistent_index", position.index),
        number("term", position.term),
        ("confState".into(), json!({ "voters": voters, "auto_leave": false }).to_string().into()),
    ];
    let compacted = machine.compacted_revision();
    if compacted > 0 {
        // Mark the compaction as both scheduled and finished.
        pairs.extend(["scheduledCompactRev", "finishedCompactRev"].map(|name| (name.into(), revision(compacted, 0))));
    }
    pairs
}

fn lease_pair(id: i64, ttl_s: i64) -> Pair {
    (id.to_be_bytes().into(), Lease { id, ttl_s }.encode_to_vec())
}

fn alarm_pair(alarm: &Alarm) -> Pair {
    let kind = match alarm.kind {
        AlarmKind::NoSpace => AlarmType::Nospace,
        AlarmKind::Corrupt => AlarmType::Corrupt,
    };
    (AlarmMember { member_id: alarm.member, alarm: kind.into() }.encode_to_vec(), Vec::new())
}

fn member_pair(member: &Member) -> Pair {
    let mut value = json!({ "id": member.id, "peerURLs": member.peer_urls });
    // As in etcd, empty and false fields are omitted.
    if member.learner {
        value["isLearner"] = json!(true);
    }
    if !member.name.is_empty() {
        value["name"] = json!(member.name);
    }
    if !member.client_urls.is_empty() {
        value["clientURLs"] = json!(member.client_urls);
    }
    (format!("{:x}", member.id).into(), value.to_string().into())
}

fn auth(machine: &Machine) -> Vec<Pair> {
    vec![
        ("authEnabled".into(), vec![u8::from(machine.auth_enabled())]),
        number("authRevision", machine.auth_revision()),
    ]
}

/// Builds a user's backup record. etcd cannot verify autoradio's password hashes, so a user restored into etcd needs a
/// new password.
fn user_pair(name: &str, user: &User) -> Pair {
    let value = authpb::User {
        name: Bytes::copy_from_slice(name.as_bytes()),
        password: user.password_hash.clone().unwrap_or_default().into(),
        roles: user.roles.iter().cloned().collect(),
        options: Some(UserAddOptions { no_password: user.password_hash.is_none() }),
    };
    (name.into(), value.encode_to_vec())
}

fn role_pair(machine: &Machine, name: &str) -> Option<Pair> {
    let permission = |Permission { kind, key, range_end }| {
        let kind = match kind {
            PermissionKind::Read => Type::Read,
            PermissionKind::Write => Type::Write,
            PermissionKind::ReadWrite => Type::Readwrite,
        };
        authpb::Permission { perm_type: kind.into(), key, range_end }
    };
    let key_permission = machine.auth_role(name)?.into_iter().map(permission).collect();
    let value = authpb::Role { name: Bytes::copy_from_slice(name.as_bytes()), key_permission };
    Some((name.into(), value.encode_to_vec()))
}
