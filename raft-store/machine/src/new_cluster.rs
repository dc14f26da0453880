//! Starts a new cluster from an existing state, such as a backup or the data of a last surviving node.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use imbl::OrdMap;

use crate::{
    ClusterId, Machine, Member, alarm::is_internal_key, login, member, mvcc::Pair, schema, span::Span, values,
};

/// How far a new cluster advances the revision (like etcd's `--bump-revision`). The amount exceeds any plausible number
/// of writes that are missing from the restored state, so no revision or epoch is issued twice.
const REVISION_BUMP: i64 = 1_000_000_000;

impl Machine {
    /// Turns this state into that of a new cluster, with `first` as its only member.
    ///
    /// Mounts, API tokens, invitations and clients' keys are kept, with their leases. Members, claims, jobs, alarms,
    /// join tokens, console sessions and login links are removed, and the old members' ids are barred. All history is
    /// compacted, so watchers get an error and must read again.
    #[must_use]
    pub fn into_new_cluster(mut self, cluster_id: ClusterId, first: &Member) -> Self {
        let members: Vec<Member> = member::all(&self.store);
        self.removed.extend(members.iter().map(|member| member.id));
        self.removed.remove(&first.id);
        self.store.skip(REVISION_BUMP);
        for key in self.obsolete_keys(&members) {
            self.store.delete(&key);
        }
        self.store.put(&first.key(), first.to_json(), 0);
        self.cluster_id = Some(cluster_id);
        self.alarms.clear();
        // Record that the only member supports the current feature level. That member is this process, which has just
        // read the state.
        self.member_levels = OrdMap::unit(first.id, self.level);
        self.trust = Arc::default();
        self.update_identities(None);
        self.commit();
        // Drop the node leases, which have no keys any more.
        let kept = self.leases.into_iter().filter(|(_, lease)| lease.keys.iter().any(|key| !is_internal_key(key)));
        self.leases = kept.collect();
        let revision = self.store.current();
        self.store.compact(revision).expect("a revision that was just made is not compacted yet");
        self.catalog.rebuild(&self.store);
        self
    }

    /// The keys that are not copied to a new cluster: the member keys, and any key below `autoradio/` that has a lease
    /// or is invalid. Invalid keys can come from an import from etcd. If a mount is dropped, its listener accounts are
    /// dropped too.
    fn obsolete_keys(&self, members: &[Member]) -> BTreeSet<Bytes> {
        let span = Span { start: schema::ROOT.as_bytes(), end: schema::ROOT_END };
        let is_obsolete = |pair: &Pair<'_>| {
            pair.version.lease != 0
                || self.check_put(pair.key, pair.value, 0).is_err()
                || (values::check(pair.key, pair.value).is_err() && !login::survives_restore(pair.key))
        };
        let obsolete: Vec<_> = self.store.newest(span).filter(is_obsolete).map(|pair| pair.key.clone()).collect();
        members.iter().map(Member::key).chain(self.account_keys(&obsolete)).chain(obsolete).collect()
    }
}
