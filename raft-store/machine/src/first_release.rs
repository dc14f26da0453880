//! The checks that the first release made in `apply`, for replaying its log. They are frozen: a change here changes the
//! result of committed entries.
//!
//! The other differences are single branches on [`Rules::FirstRelease`](crate::Rules::FirstRelease):
//! - a range that starts before `autoradio/` includes the internal keys, in permissions too;
//! - there are no limits on the cost of a command, leases, alarms, a user's roles or the size of permissions;
//! - a member's JSON has its fields in declaration order;
//! - a mount that ends with a lease leaves its origin key behind;
//! - a join token from a node with a fast clock is valid, and audit times never go back.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::Deserialize;

use crate::{
    Command, LeaseId, Machine, Member, NodeId, Op, Refusal, SETTINGS_PREFIX, TxnRequest,
    mvcc::Mvcc,
    schema::{self, KeyKind},
    span::Span,
};

/// Maximum number of operations on any one path through nested transactions.
const OPS_MAX: usize = 128;
const TEXT_BYTES_MAX: usize = 1_024;
const USERNAME_BYTES_MAX: usize = 64;
const BURST_MS_MAX: u32 = 30_000;
const HOLD_MS_MAX: u32 = 3_600_000;
const ORIGIN_BYTES_MAX: usize = 8_192;

impl Command {
    /// Whether this encoded command proves that a release newer than the first has written to the log. Every node of a
    /// later release proposes such a command when it first starts. A log without any such command was therefore written
    /// by the first release.
    #[must_use]
    pub fn proves_later_release(encoded: &Bytes) -> bool {
        let is_setting = |op: &Op| matches!(op, Op::Put(put) if put.key.starts_with(SETTINGS_PREFIX.as_bytes()));
        match Self::decode_logged(&Self::mark_first_release(encoded)) {
            Ok((_, Self::MemberLevel { .. } | Self::Raise { .. })) | Err(_) => true,
            // A transaction that writes a setting proves a later release, because nodes of the first release never
            // wrote settings. The transaction cannot come from a client, whose commands are wrapped in `As`.
            Ok((_, Self::Txn(txn))) => txn.success.iter().any(is_setting),
            Ok(_) => false,
        }
    }
}

impl Machine {
    /// Keeps audit times from going backwards. If the command is dated before the newest audit entry, returns a copy of
    /// the command with that entry's time.
    pub(crate) fn with_monotonic_audit_time(&self, command: &Command) -> Option<Command> {
        let Command::As(asked) = command else { return None };
        let newest_ms = self.audit().next().map(|entry| entry.at_ms).filter(|ms| *ms > asked.caller.at_ms)?;
        let mut asked = asked.clone();
        asked.caller.at_ms = newest_ms;
        Some(Command::As(asked))
    }
}

pub(crate) fn check_txn_size(txn: &TxnRequest) -> Result<(), Refusal> {
    fn within(txn: &TxnRequest, left: usize) -> bool {
        let Some(left) = left.checked_sub(txn.compare.len().max(txn.success.len()).max(txn.failure.len())) else {
            return false;
        };
        txn.success.iter().chain(&txn.failure).all(|op| match op {
            Op::Txn(inner) => within(inner, left),
            Op::Range(_) | Op::Put(_) | Op::Delete(_) => true,
        })
    }
    if within(txn, OPS_MAX) { Ok(()) } else { Err(Refusal::TooManyOps) }
}

pub(crate) fn check_put(store: &Mvcc, key: &[u8], value: &[u8], lease: LeaseId) -> Result<(), Refusal> {
    let is_accepted = match schema::kind(key)? {
        KeyKind::Foreign | KeyKind::Job(_) => true,
        KeyKind::Member | KeyKind::Setting(_) => false,
        KeyKind::Mount(_) => serde_json::from_slice::<Mount>(value).is_ok_and(|mount| mount.is_valid()),
        KeyKind::Origin(mount) => {
            let origin = serde_json::from_slice::<Origin>(value).ok().filter(|_| value.len() <= ORIGIN_BYTES_MAX);
            origin.is_some_and(|origin| crate::member::find(store, origin.node).is_some())
                && store.get(&mount.key()).is_some()
                && lease != 0
        }
    };
    if is_accepted { Ok(()) } else { Err(schema::invalid(key, "the first release rejected this write")) }
}

/// The keys of a node's claims. They are read from the store, because the catalog omits claims that this version cannot
/// parse.
pub(crate) fn origin_keys_of(store: &Mvcc, node: NodeId) -> Vec<Bytes> {
    let origins = store.newest(Span { start: b"autoradio/origins/", end: b"autoradio/origins0" });
    let held = origins.filter(|pair| serde_json::from_slice::<Origin>(pair.value).is_ok_and(|it| it.node == node));
    held.map(|pair| pair.key.clone()).collect()
}

pub(crate) fn member_json(member: &Member) -> Bytes {
    serde_json::to_vec(member).expect("a member is plain data").into()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Mount {
    username: String,
    password_hash: String,
    #[serde(default)]
    burst_ms: Option<u32>,
    #[serde(default)]
    hold_ms: Option<u32>,
    #[serde(default)]
    max_listeners: Option<u32>,
    #[serde(default, rename = "public")]
    _public: bool,
    #[serde(default)]
    title: Option<String>,
    #[serde(default)]
    description: Option<String>,
    #[serde(default)]
    genre: Option<String>,
    #[serde(default)]
    url: Option<String>,
}

impl Mount {
    fn is_valid(&self) -> bool {
        let is_text = |text: &String, bytes_max| text.len() <= bytes_max && !text.chars().any(char::is_control);
        let texts = [&self.title, &self.description, &self.genre, &self.url];
        is_text(&self.username, USERNAME_BYTES_MAX)
            && !self.username.is_empty()
            && !self.username.contains(':')
            && self.password_hash.starts_with("$argon2id$")
            && self.password_hash.len() <= TEXT_BYTES_MAX
            && self.burst_ms.is_none_or(|ms| ms <= BURST_MS_MAX)
            && self.hold_ms.is_none_or(|ms| ms <= HOLD_MS_MAX)
            && self.max_listeners != Some(0)
            && texts.into_iter().flatten().all(|text| is_text(text, TEXT_BYTES_MAX))
    }
}

/// A claim as the first release parsed it. The unused fields are declared because that release rejected values of the
/// wrong type.
#[derive(Deserialize)]
struct Origin {
    #[serde(with = "crate::hex_serde")]
    node: NodeId,
    #[serde(rename = "content_type")]
    _content_type: String,
    #[serde(rename = "source")]
    _source: String,
    #[serde(default, rename = "user_agent")]
    _user_agent: String,
    #[serde(default, rename = "ice")]
    _ice: BTreeMap<String, String>,
}
