//! The state of one cluster as the beginning of another: from a backup, or from what a last node has.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use imbl::OrdMap;

use crate::{ClusterId, Machine, Member, alarm::is_own_key, member, mvcc::Pair, schema, span::Span, values};

/// How far the revision is set ahead: further than writes can have been made that are not in this state, so that neither a
/// revision that a client has seen nor an epoch that a node has heard of is given twice (etcd's `--bump-revision`).
const REVISIONS_AHEAD: i64 = 1_000_000_000;

impl Machine {
    /// This state, as that of a new cluster with `first` as its only member.
    ///
    /// Mounts and clients' keys stay, with their leases. Members, source leases and jobs go, as do alarms and join tokens; the ids of the
    /// old members are never let in. All history before is compacted: watchers are told so, and read anew.
    #[must_use]
    pub fn reborn(mut self, cluster_id: ClusterId, first: &Member) -> Self {
        let members: Vec<Member> = member::all(&self.store);
        self.removed.extend(members.iter().map(|member| member.id));
        self.removed.remove(&first.id);
        self.store.skip(REVISIONS_AHEAD);
        for key in self.passing_keys(&members) {
            self.store.delete(&key);
        }
        self.store.put(&first.key(), first.to_json(), 0);
        self.cluster_id = Some(cluster_id);
        self.alarms.clear();
        // The one that is there is the program that reads this.
        self.known = OrdMap::unit(first.id, self.level);
        self.trust = Arc::default();
        self.commit();
        // Nodes' own leases: nothing hangs on them any more.
        let kept = self.leases.into_iter().filter(|(_, lease)| lease.keys.iter().any(|key| !is_own_key(key)));
        self.leases = kept.collect();
        let revision = self.store.current();
        self.store.compact(revision).expect("a revision that was just made is not compacted yet");
        self.catalog.read(&self.store);
        self
    }

    /// Keys that mean nothing in another cluster: members, and what hangs on a lease below `autoradio/`; from a real etcd, also
    /// what was written there while nobody checked it.
    fn passing_keys(&self, members: &[Member]) -> BTreeSet<Bytes> {
        let span = Span { start: schema::ROOT.as_bytes(), end: schema::ROOT_END };
        let passes = |pair: &Pair<'_>| {
            pair.version.lease != 0
                || self.check_put(pair.key, pair.value, 0).is_err()
                || values::check(pair.key, pair.value).is_err()
        };
        let passing = self.store.newest(span).filter(passes).map(|pair| pair.key.clone());
        members.iter().map(Member::key).chain(passing).collect()
    }
}
