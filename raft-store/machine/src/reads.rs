//! What can be read of the machine; nothing here changes it.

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
    schema,
    span::Span,
};

/// Changes that a window of history looks at, of whole revisions: some milliseconds' work.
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
        let (own, all) =
            (Span { start: schema::ROOT.as_bytes(), end: schema::ROOT_END }, Span { start: b"", end: b"\0" });
        for pair in store.newest(own).chain(store.newest(all)) {
            if let Some(lease) = leases.get_mut(&pair.version.lease) {
                lease.keys.insert(pair.key.clone());
            }
        }
        let mut catalog = Catalog::default();
        catalog.read(&store);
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
            known,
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

    /// Reads a range that costs no more than `budget`.
    ///
    /// # Errors
    /// As [`Machine::range`]; `TooManyKeys`, `AnswerTooLarge`.
    pub fn range_within(&self, request: &RangeRequest, mut budget: Budget) -> Result<RangeResponse, Refusal> {
        self.store.range(request, &mut budget)
    }

    /// The first `keys` keys of a delete's range, where it has more.
    #[must_use]
    pub fn first_of(&self, delete: &DeleteRequest, keys: usize) -> Option<DeleteRequest> {
        let span = Span { start: &delete.key, end: &delete.range_end };
        let behind = self.store.newest(span).nth(keys)?.key.clone();
        Some(DeleteRequest { range_end: behind, ..delete.clone() })
    }

    /// The events of keys in `[key, range_end)` from `from` (a revision) on, oldest first, each with `prev_kv`
    /// where that is not compacted; at most `limit` revisions' worth (0: all), never cutting a revision in two.
    ///
    /// # Errors
    /// `Compacted` where `from` is older than what is kept.
    pub fn history(&self, key: &[u8], range_end: &[u8], from: Revision, limit: usize) -> Result<Vec<Event>, Refusal> {
        let span = Span { start: key, end: range_end };
        self.store.history(span, from, Revision::MAX, limit, usize::MAX).map(|(events, _)| events)
    }

    /// The events of keys in `[key, range_end)` from revision `from` up to `through`, oldest first: a bounded piece
    /// of [`Machine::history`] for who must not take long. Where much changed it ends sooner, with the revision that is told.
    ///
    /// # Errors
    /// `Compacted` where `from` is older than what is kept.
    pub fn history_window(
        &self,
        key: &[u8],
        range_end: &[u8],
        from: Revision,
        through: Revision,
    ) -> Result<(Vec<Event>, Revision), Refusal> {
        self.store.history(Span { start: key, end: range_end }, from, through, 0, WINDOW_CHANGES)
    }

    /// Carries out a transaction that only reads, on the state as it is; it needs no entry in the log (as etcd's
    /// `isTxnReadonly`). A transaction that writes on the path taken is refused, and one that costs more than `budget`.
    ///
    /// # Errors
    /// As for the command.
    pub fn read_txn(&self, request: &TxnRequest, mut budget: Budget) -> Result<Response, Refusal> {
        request.check()?;
        let paths = self.paths(request, &mut budget)?;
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
                Op::Range(range) => Response::Range(self.store.range(range, budget)?),
                Op::Txn(inner) => self.read_path(inner, paths, budget)?,
                Op::Put(_) | Op::Delete(_) => return Err(Refusal::NotReadOnly),
            });
        }
        Ok(Response::Txn { succeeded, responses })
    }

    /// One lease, or `None` where there is no such lease.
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

    /// The revision to compact up to next, for who wants all before `revision` forgotten: that itself, unless much has changed.
    /// Compactions are proposed so, one after the other, since each is carried out on all nodes, and again at each start.
    #[must_use]
    pub fn compaction(&self, revision: Revision) -> Revision {
        self.store.compaction(revision)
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

    /// How many keys there are; those below `autoradio/` are not counted, as no range over all has them.
    #[must_use]
    pub fn keys_count(&self) -> usize {
        self.store.keys()
    }

    /// How many leases there are.
    #[must_use]
    pub fn leases_count(&self) -> usize {
        self.leases.len()
    }

    /// The keys that hang on a lease, or `None` where there is no such lease.
    #[must_use]
    pub fn lease_keys(&self, id: LeaseId) -> Option<Vec<Bytes>> {
        self.leases.get(&id).map(|lease| lease.keys.iter().cloned().collect())
    }

    /// Nodes that were members once and were removed.
    pub fn removed(&self) -> impl Iterator<Item = NodeId> {
        self.removed.iter().copied()
    }

    /// Whether a node was a member once and was removed.
    #[must_use]
    pub fn was_removed(&self, id: NodeId) -> bool {
        self.removed.contains(&id)
    }

    /// Mounts, members and origins as typed maps; cheap: shared, and made anew only where something changed.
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
