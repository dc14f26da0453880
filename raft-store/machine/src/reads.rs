//! Read-only access to the state machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};

use crate::{
    Alarm, Budget, Catalog, ClusterId, DeleteRequest, Event, LeaseId, LeaseInfo, Level, Machine, NodeId, Op,
    RangeRequest, RangeResponse, Refusal, Response, Revision, TxnRequest,
    audit::Audit,
    auth::Auth,
    machine::{Lease, branch},
    mvcc::Mvcc,
    own_keys::{OWN_PREFIXES, Protection},
    span::Span,
};

/// How many changes one history window scans, rounded up to whole revisions. Scanning this many takes a few
/// milliseconds.
const WINDOW_CHANGES: usize = 10_000;

impl Machine {
    pub(crate) fn from_parts(
        store: Mvcc,
        cluster_id: Option<ClusterId>,
        ttls: Vec<(LeaseId, i64)>,
        removed: OrdSet<NodeId>,
        alarms: BTreeSet<Alarm>,
        trust: Arc<crate::Trust>,
    ) -> Self {
        let mut leases: BTreeMap<_, _> =
            ttls.into_iter().map(|(id, ttl_s)| (id, Lease { ttl_s, keys: OrdSet::new() })).collect();
        let spans = OWN_PREFIXES.iter().map(|own| own.keys).chain([Span { start: b"", end: b"\0" }]);
        for pair in spans.flat_map(|span| store.newest(span)) {
            if let Some(lease) = leases.get_mut(&pair.version.lease) {
                lease.keys.insert(pair.key.clone());
            }
        }
        let mut catalog = Catalog::default();
        catalog.rebuild(&store);
        let (auth, audit) = (Auth::default(), Audit::default());
        let leases = leases.into();
        let (level, known) = (Level::default(), OrdMap::new());
        Self {
            store,
            cluster_id,
            leases,
            removed,
            catalog,
            alarms,
            trust,
            auth,
            audit,
            level,
            member_levels: known,
            rules: crate::Rules::default(),
        }
    }

    /// Reads a range, however large.
    ///
    /// # Errors
    /// `Compacted`, `FutureRevision`, `EmptyKey`.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Refusal> {
        self.range_within(request, Budget::new(usize::MAX, usize::MAX))
    }

    /// Reads a range, and fails if the read would exceed `budget`.
    ///
    /// # Errors
    /// The errors of [`Machine::range`], and also `TooManyKeys` and `AnswerTooLarge`.
    pub fn range_within(&self, request: &RangeRequest, mut budget: Budget) -> Result<RangeResponse, Refusal> {
        self.store.range(request, Protection::COMPLETE, &mut budget)
    }

    /// If a delete covers more than `keys` keys, returns a delete of only the first `keys`.
    #[must_use]
    pub fn first_delete_batch(&self, delete: &DeleteRequest, keys: usize) -> Option<DeleteRequest> {
        let span = Span { start: &delete.key, end: &delete.range_end };
        let behind = self.store.newest(span).nth(keys)?.key.clone();
        Some(DeleteRequest { range_end: behind, ..delete.clone() })
    }

    /// The events of keys in `[key, range_end)` from revision `from` on, oldest first. Each has `prev_kv` unless that
    /// was compacted. Returns at most `limit` revisions (0 for no limit), and never part of a revision.
    ///
    /// # Errors
    /// `Compacted` if `from` has been compacted.
    pub fn history(&self, key: &[u8], range_end: &[u8], from: Revision, limit: usize) -> Result<Vec<Event>, Refusal> {
        let span = Span { start: key, end: range_end };
        self.store.history(span, from, Revision::MAX, limit, usize::MAX).map(|(events, _)| events)
    }

    /// A bounded part of [`Machine::history`], from revision `from` through `through`. It stops early if there are many
    /// changes, and returns the last revision covered.
    ///
    /// # Errors
    /// `Compacted` if `from` has been compacted.
    pub fn history_window(
        &self,
        key: &[u8],
        range_end: &[u8],
        from: Revision,
        through: Revision,
    ) -> Result<(Vec<Event>, Revision), Refusal> {
        self.store.history(Span { start: key, end: range_end }, from, through, 0, WINDOW_CHANGES)
    }

    /// Runs a read-only transaction on the current state, without a log entry (etcd's `isTxnReadonly`). Rejects a
    /// transaction whose selected branch writes, or that exceeds `budget`.
    ///
    /// # Errors
    /// `NotReadOnly`, or any error of [`crate::Command::Txn`].
    pub fn read_txn(&self, request: &TxnRequest, mut budget: Budget) -> Result<Response, Refusal> {
        request.check()?;
        let paths = self.select_branches(request, &mut budget)?;
        self.check_ranges(request, &mut paths.iter().copied())?;
        self.read_path(request, &mut paths.into_iter(), &mut budget)
    }

    fn read_path(
        &self,
        request: &TxnRequest,
        paths: &mut dyn Iterator<Item = bool>,
        budget: &mut Budget,
    ) -> Result<Response, Refusal> {
        let succeeded = paths.next().unwrap_or(false);
        let mut responses = Vec::new();
        for op in branch(request, succeeded) {
            responses.push(match op {
                Op::Range(range) => Response::Range(self.store.range(range, Protection::COMPLETE, budget)?),
                Op::Txn(inner) => self.read_path(inner, paths, budget)?,
                Op::Put(_) | Op::Delete(_) => return Err(Refusal::NotReadOnly),
            });
        }
        Ok(Response::Txn { succeeded, responses })
    }

    /// Looks up a lease by id.
    #[must_use]
    pub fn lease(&self, id: LeaseId) -> Option<LeaseInfo> {
        self.leases.get(&id).map(|lease| LeaseInfo { id, ttl_s: lease.ttl_s })
    }

    /// The newest revision; 1 for an empty store, as in etcd.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.store.current()
    }

    /// The revision up to which history was compacted; -1 for never.
    #[must_use]
    pub fn compacted_revision(&self) -> Revision {
        self.store.compacted()
    }

    /// The next intermediate revision for a compaction whose target is `revision`. A large compaction is split into
    /// several commands, because each command blocks all nodes and is replayed at every restart.
    #[must_use]
    pub fn compaction_step(&self, revision: Revision) -> Revision {
        self.store.compaction_step(revision)
    }

    /// The cluster's id, once `Init` was applied.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id
    }

    /// All leases, by id.
    #[must_use]
    pub fn leases(&self) -> Vec<LeaseInfo> {
        self.leases.iter().map(|(id, lease)| LeaseInfo { id: *id, ttl_s: lease.ttl_s }).collect()
    }

    /// The number of keys, excluding those that the cluster owns, as in a range request for all keys.
    #[must_use]
    pub fn keys_count(&self) -> usize {
        self.store.keys()
    }

    /// The number of leases.
    #[must_use]
    pub fn leases_count(&self) -> usize {
        self.leases.len()
    }

    /// The keys attached to a lease, or `None` if there is no such lease.
    #[must_use]
    pub fn lease_keys(&self, id: LeaseId) -> Option<Vec<Bytes>> {
        self.leases.get(&id).map(|lease| lease.keys.iter().cloned().collect())
    }

    /// The ids of removed members.
    pub fn removed(&self) -> impl Iterator<Item = NodeId> {
        self.removed.iter().copied()
    }

    /// Whether a node is a removed member.
    #[must_use]
    pub fn was_removed(&self, id: NodeId) -> bool {
        self.removed.contains(&id)
    }

    /// Mounts, members and origins as typed maps. The clone is cheap, because the maps are shared.
    #[must_use]
    pub fn catalog(&self) -> Catalog {
        self.catalog.clone()
    }

    /// A checksum over the whole key-value history up to `revision` (0: the newest), equal on all members
    /// (etcd's HashKV).
    ///
    /// # Errors
    /// `Compacted`, `FutureRevision`.
    pub fn hash(&self, revision: Revision) -> Result<u32, Refusal> {
        self.store.hash(revision)
    }
}
