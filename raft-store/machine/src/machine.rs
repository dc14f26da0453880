//! The replicated state, and [`Machine::apply`], through which commands change it.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use sha2::{Digest, Sha256};

use crate::{
    Alarm, ApplyResult, AuthCommand, AuthRefusal, Catalog, ClusterId, Command, DeleteRequest, Event, InitRequest,
    KEYS_MAX, LeaseId, Level, LogIndex, Member, MemberAdd, MemberUpdate, NodeId, Op, PutRequest, Refusal, Response,
    Rules, TxnRequest,
    audit::Audit,
    auth::Auth,
    budget::Budget,
    first_release, member,
    mvcc::Mvcc,
    schema::{self, KeyKind},
    span::Span,
    txn, values,
};

/// Minimum lease TTL; shorter TTLs are raised to it. etcd's minimum is 1.5 election timeouts of one second, rounded up.
pub(crate) const LEASE_TTL_MIN_S: i64 = 2;
/// etcd's `lease.MaxLeaseTTL`.
pub(crate) const LEASE_TTL_MAX_S: i64 = 9_000_000_000;

/// Maximum number of client leases. Every member scans all leases four times a second, and a lease may last for
/// centuries.
pub(crate) const LEASES_MAX: usize = 100_000;

/// Maximum number of members added explicitly as learners, as in etcd.
const LEARNERS_MAX: usize = 1;

/// The whole replicated state. The same commands give the same state and responses on every node.
///
/// Clones are cheap and share structure, so a reader with its own clone never blocks a writer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    pub(crate) store: Mvcc,
    pub(crate) cluster_id: Option<ClusterId>,
    pub(crate) leases: OrdMap<LeaseId, Lease>,
    /// The ids of removed members. They are never reused or readmitted.
    pub(crate) removed: OrdSet<NodeId>,
    pub(crate) catalog: Catalog,
    pub(crate) alarms: BTreeSet<Alarm>,
    pub(crate) trust: Arc<crate::Trust>,
    pub(crate) auth: Auth,
    pub(crate) audit: Audit,
    pub(crate) level: Level,
    /// The feature level that each member has reported.
    pub(crate) member_levels: OrdMap<NodeId, Level>,
    /// The rules for the command that is being applied. Between commands, this holds the default rules.
    pub(crate) rules: Rules,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lease {
    pub(crate) ttl_s: i64,
    pub(crate) keys: OrdSet<Bytes>,
}

/// A lease's replicated state. The leader tracks its expiry separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseInfo {
    /// The lease id.
    pub id: LeaseId,
    /// The time to live granted, in seconds.
    pub ttl_s: i64,
}

type Outcome = Result<Response, Refusal>;

impl Machine {
    /// Applies the command of the entry at `index`. Never panics, whatever the command.
    pub fn apply(&mut self, index: LogIndex, command: &Command) -> ApplyResult {
        let (before, maker) = (self.audit_before(command), self.maker_of(command));
        let checked = self.check_level(command).and_then(|()| command.inner().check_with_rules(self.rules));
        let result = checked.and_then(|()| self.execute(index, command));
        let events = match &result {
            Ok(_) => {
                match command {
                    // These commands write identities themselves, and change nothing that an identity depends on.
                    _ if matches!(command.inner(), Command::Raise { .. } | Command::Reassign(_)) => {}
                    Command::As(attributed) => {
                        self.fill_bin(&attributed.caller);
                        self.update_identities(Some(&attributed.caller));
                    }
                    _ => self.update_identities(None),
                }
                if let Command::Bin(write) = command.inner() {
                    self.restore_identities(write);
                }
                self.part_from_namesakes(command);
                self.update_grants(command, maker.as_ref());
                let events = self.commit();
                self.narrow_operator_roles(command, &events);
                events
            }
            Err(_) => {
                self.store.rollback();
                Vec::new()
            }
        };
        if let (Ok(_), Command::As(attributed)) = (&result, command) {
            self.audit.record_command(attributed, before, &events);
        }
        ApplyResult { result, revision: self.store.current(), events }
    }

    /// Like [`Machine::apply`], under the rules recorded in the entry.
    pub fn apply_with_rules(&mut self, rules: Rules, index: LogIndex, command: &Command) -> ApplyResult {
        let adjusted = if rules == Rules::FirstRelease { self.with_monotonic_audit_time(command) } else { None };
        (self.rules, self.auth.rules) = (rules, rules);
        let applied = self.apply(index, adjusted.as_ref().unwrap_or(command));
        (self.rules, self.auth.rules) = Default::default();
        applied
    }

    fn execute(&mut self, index: LogIndex, command: &Command) -> Outcome {
        // For `As`, alarms are checked on the inner command, so that a permission error takes precedence.
        if !matches!(command, Command::As(_)) {
            self.check_alarms(command)?;
        }
        let mut budget = self.rules.budget();
        match command {
            Command::Init(request) => self.init(request),
            Command::Put(request) => self.put(request, &mut budget),
            Command::Delete(request) => self.delete(request, &mut budget),
            Command::Txn(request) => {
                let paths = self.select_branches(request, &mut budget)?;
                self.check_ranges(request, &mut paths.iter().copied())?;
                self.txn(request, &mut paths.into_iter(), &mut budget)
            }
            Command::Compact { revision } => self.store.compact(*revision).map(|()| Response::Done),
            Command::LeaseGrant { .. } if self.rules.has_limits() && self.leases.len() >= LEASES_MAX => {
                Err(Refusal::Full { what: "leases".into(), max: LEASES_MAX as u64 })
            }
            Command::LeaseGrant { id, ttl_s } => self.grant(index, *id, *ttl_s),
            Command::LeaseRevoke { id } => self.revoke(*id),
            Command::MemberAdd(request) => self.add_member(index, request),
            Command::MemberUpdate(request) => self.update_member(request),
            Command::MemberRemove { id } => self.remove_member(*id),
            Command::Alarm { alarm, active } => Ok(Response::Alarm(self.set_alarm(*alarm, *active)?.then_some(*alarm))),
            Command::NodeLease { ttl_s } => self.grant(index, 0, *ttl_s),
            Command::Trust(command) => self.execute_trust(index, command),
            Command::MemberLevel { id, level } => self.record_level(*id, *level),
            Command::Raise { to } => self.raise(*to),
            Command::List(write) => self.write_list(write),
            Command::Library(write) => self.write_library(write),
            Command::Bin(write) => self.write_bin(write, &mut budget),
            Command::Login(command) => self.execute_login(index, command),
            Command::Reassign(request) => self.reassign(request),
            Command::Auth(change) => {
                if !self.accepts_logins()
                    && change.parts().iter().any(|it| matches!(it, AuthCommand::Authenticate { .. }))
                {
                    return Err(AuthRefusal::NotEnabled.into());
                }
                self.auth.change(index, change)?;
                self.end_user_sessions(change);
                Ok(Response::Done)
            }
            Command::As(attributed) => {
                self.permit_command(&attributed.caller.who, &attributed.command)?;
                if self.level >= Level::THIRD {
                    self.permit_mount_changes(&attributed.caller.who, &attributed.command)?;
                }
                self.execute(index, &attributed.command)
            }
        }
    }

    /// Commits the pending writes, updates the leases' keys and the catalog, and returns the events.
    pub(crate) fn commit(&mut self) -> Vec<Event> {
        if self.level >= Level::THIRD {
            self.store.erase_replaced_content();
        }
        let events = self.store.commit();
        for event in &events {
            let lease_before = event.prev_kv.as_ref().map_or(0, |kv| kv.lease);
            if lease_before != event.kv.lease
                && let Some(lease) = self.leases.get_mut(&lease_before)
            {
                lease.keys.remove(&event.kv.key);
            }
            if let Some(lease) = self.leases.get_mut(&event.kv.lease) {
                lease.keys.insert(event.kv.key.clone());
            }
        }
        self.catalog.apply_events(self.store.current(), &events);
        events
    }

    pub(crate) fn put(&mut self, request: &PutRequest, budget: &mut Budget) -> Outcome {
        let before = self.store.get(&request.key);
        if before.is_none() && (request.ignore_value || request.ignore_lease) {
            return Err(Refusal::KeyNotFound);
        }
        let kept = before.filter(|_| request.ignore_value).map(|pair| pair.whole_value.load()).transpose()?;
        let value = kept.unwrap_or_else(|| request.value.clone());
        let lease = before.filter(|_| request.ignore_lease).map_or(request.lease, |pair| pair.version.lease);
        if lease != 0 {
            let keys = &self.leases.get(&lease).ok_or(Refusal::LeaseNotFound)?.keys;
            // Limit the keys per lease, because revoking a lease must delete all its keys within one command's budget.
            if self.rules.has_limits() && keys.len() >= KEYS_MAX && !keys.contains(&request.key) {
                return Err(Refusal::LeaseFull);
            }
        }
        self.check_put(&request.key, &value, lease)?;
        let prev_kv = before.filter(|_| request.prev_kv).map(|pair| pair.to_response(budget)).transpose()?;
        self.end_dj_sessions(&request.key, Some(&value));
        self.store.put(&request.key, value, lease);
        Ok(Response::Put { prev_kv })
    }

    pub(crate) fn check_put(&self, key: &[u8], value: &[u8], lease: LeaseId) -> Result<(), Refusal> {
        if let KeyKind::Mount(name) = schema::kind(key)?
            && self.level < Level::THIRD
            && name.check_not_reserved().is_err()
        {
            return Err(schema::invalid(key, format!("{name} is used by the node itself; choose another path")));
        }
        match self.rules {
            Rules::OfLevel => schema::check_put(&self.store, key, value, lease),
            Rules::FirstRelease => first_release::check_put(&self.store, key, value, lease),
        }
    }

    fn delete(&mut self, request: &DeleteRequest, budget: &mut Budget) -> Outcome {
        if request.key.is_empty() {
            return Err(Refusal::EmptyKey);
        }
        let (mut deleted_keys, mut prev_kvs) = (Vec::new(), Vec::new());
        let spans = self.protection().spans(Span { start: &request.key, end: &request.range_end });
        for pair in spans.flat_map(|span| self.store.newest(span)) {
            budget.charge_key()?;
            if request.prev_kv {
                prev_kvs.push(pair.to_response(budget)?);
            }
            deleted_keys.push(pair.key.clone());
        }
        // A deleted mount's claim and listener accounts are deleted in the same revision.
        let mut dependents = schema::check_delete(&deleted_keys)?;
        dependents.extend(self.account_keys(&deleted_keys));
        deleted_keys.iter().for_each(|key| self.end_dj_sessions(key, None));
        deleted_keys.iter().chain(&dependents).for_each(|key| self.store.delete(key));
        Ok(Response::Delete { deleted: i64::try_from(deleted_keys.len()).unwrap_or(i64::MAX), prev_kvs })
    }

    /// Selects the branch of each transaction, outermost first. All branches are selected before anything is written.
    pub(crate) fn select_branches(&self, request: &TxnRequest, budget: &mut Budget) -> Result<Vec<bool>, Refusal> {
        let mut paths = Vec::new();
        let mut left = vec![request];
        while let Some(txn) = left.pop() {
            let mut succeeded = true;
            for compare in &txn.compare {
                succeeded = succeeded && txn::holds(&self.store, compare, self.protection(), budget)?;
            }
            paths.push(succeeded);
            let inner = branch(txn, succeeded).iter().filter_map(|op| if let Op::Txn(t) = op { Some(t) } else { None });
            left.extend(inner.collect::<Vec<_>>().into_iter().rev());
        }
        Ok(paths)
    }

    /// Rejects range reads at revisions that cannot be read. This check runs before anything is written.
    pub(crate) fn check_ranges(
        &self,
        request: &TxnRequest,
        paths: &mut dyn Iterator<Item = bool>,
    ) -> Result<(), Refusal> {
        for op in branch(request, paths.next().unwrap_or(false)) {
            match op {
                Op::Range(range) => self.store.check_revision(range.revision)?,
                Op::Txn(inner) => self.check_ranges(inner, paths)?,
                Op::Put(_) | Op::Delete(_) => {}
            }
        }
        Ok(())
    }

    fn txn(&mut self, request: &TxnRequest, paths: &mut dyn Iterator<Item = bool>, budget: &mut Budget) -> Outcome {
        let succeeded = paths.next().unwrap_or(false);
        let mut responses = Vec::new();
        for op in branch(request, succeeded) {
            responses.push(match op {
                Op::Range(range) => Response::Range(self.store.range(range, self.protection(), budget)?),
                Op::Put(put) => self.put(put, budget)?,
                Op::Delete(delete) => self.delete(delete, budget)?,
                Op::Txn(inner) => self.txn(inner, paths, budget)?,
            });
        }
        Ok(Response::Txn { succeeded, responses })
    }

    fn grant(&mut self, index: LogIndex, id: LeaseId, ttl_s: i64) -> Outcome {
        if ttl_s > LEASE_TTL_MAX_S {
            return Err(Refusal::LeaseTtlTooLarge);
        }
        if self.leases.contains_key(&id) {
            return Err(Refusal::LeaseExists);
        }
        let id = if id == 0 { self.free_lease_id(index) } else { id };
        let ttl_s = ttl_s.max(LEASE_TTL_MIN_S);
        self.leases.insert(id, Lease { ttl_s, keys: OrdSet::new() });
        Ok(Response::Lease { id, ttl_s })
    }

    fn free_lease_id(&self, index: LogIndex) -> LeaseId {
        let mut attempt = 0u64;
        loop {
            let mut hash = Sha256::new();
            for number in [self.cluster_id.unwrap_or_default(), index, attempt] {
                hash.update(number.to_be_bytes());
            }
            let digest = hash.finalize();
            let (first, _) = digest.split_first_chunk::<8>().expect("a SHA-256 digest has 32 bytes");
            let id = i64::from_be_bytes(*first) & i64::MAX;
            if id != 0 && !self.leases.contains_key(&id) {
                return id;
            }
            attempt += 1;
        }
    }

    fn revoke(&mut self, id: LeaseId) -> Outcome {
        let lease = self.leases.remove(&id).ok_or(Refusal::LeaseNotFound)?;
        let origins = if self.rules == Rules::FirstRelease { Vec::new() } else { schema::dependent_keys(&lease.keys) };
        let accounts = self.account_keys(&lease.keys);
        lease.keys.iter().for_each(|key| self.end_dj_sessions(key, None));
        lease.keys.iter().chain(&origins).chain(&accounts).for_each(|key| self.store.delete(key));
        Ok(Response::Done)
    }

    fn init(&mut self, request: &InitRequest) -> Outcome {
        match self.cluster_id {
            Some(id) if id == request.cluster_id => return Ok(Response::Done),
            Some(_) => return Err(Refusal::AlreadyInitialised),
            None => {}
        }
        for member in &request.members {
            member::check(member, &request.members)?;
        }
        self.cluster_id = Some(request.cluster_id);
        for member in &request.members {
            self.store.put(&member.key(), self.member_json(member), 0);
        }
        Ok(Response::Done)
    }

    fn add_member(&mut self, index: LogIndex, request: &MemberAdd) -> Outcome {
        let learners = member::all(&self.store).iter().filter(|other| other.learner).count();
        let member = self.insert_member(index, request)?;
        if member.learner && learners >= LEARNERS_MAX {
            return Err(Refusal::TooManyLearners);
        }
        Ok(Response::Member(member))
    }

    pub(crate) fn insert_member(&mut self, index: LogIndex, request: &MemberAdd) -> Result<Member, Refusal> {
        let others = member::all(&self.store);
        let mut id = member::new_id(self.cluster_id.unwrap_or_default(), index, &request.peer_urls);
        // Skip ids that are or were in use. Ids derive from the log index, so a member that is removed and added again
        // in one log entry would otherwise get its old id.
        while self.removed.contains(&id) || others.iter().any(|other| other.id == id) {
            id = id.wrapping_add(1).max(1);
        }
        let member = Member {
            id,
            name: request.name.clone(),
            peer_urls: request.peer_urls.clone(),
            learner: request.learner,
            ..Member::default()
        };
        member::check(&member, &others)?;
        self.store.put(&member.key(), self.member_json(&member), 0);
        Ok(member)
    }

    fn update_member(&mut self, request: &MemberUpdate) -> Outcome {
        let mut others = member::all(&self.store);
        let position = others.iter().position(|m| m.id == request.id).ok_or(Refusal::MemberNotFound)?;
        let before = others.remove(position);
        let MemberUpdate { id: _, name, peer_urls, client_urls, public, drained, learner } = request.clone();
        let after = Member {
            id: before.id,
            name: name.unwrap_or_else(|| before.name.clone()),
            peer_urls: peer_urls.unwrap_or_else(|| before.peer_urls.clone()),
            client_urls: client_urls.unwrap_or_else(|| before.client_urls.clone()),
            public: public.unwrap_or_else(|| before.public.clone()),
            drained: drained.unwrap_or(before.drained),
            learner: learner.unwrap_or(before.learner),
        };
        member::check(&after, &others)?;
        self.write_member(&before, &after);
        Ok(Response::Member(after))
    }

    /// Writes a member's changed fields, and keeps fields that a later version has added.
    pub(crate) fn write_member(&mut self, before: &Member, after: &Member) {
        if after == before {
            return;
        }
        let stored = self.store.get(&before.key()).map(|pair| pair.value.clone()).unwrap_or_default();
        if after.key() != before.key() {
            self.store.delete(&before.key());
        }
        let value = match self.rules {
            Rules::OfLevel => values::merge_changes(&stored, before, after),
            Rules::FirstRelease => first_release::member_json(after),
        };
        self.store.put(&after.key(), value, 0);
    }

    fn member_json(&self, member: &Member) -> Bytes {
        match self.rules {
            Rules::OfLevel => member.to_json(),
            Rules::FirstRelease => first_release::member_json(member),
        }
    }

    fn remove_member(&mut self, id: NodeId) -> Outcome {
        let mut others = member::all(&self.store);
        let position = others.iter().position(|m| m.id == id).ok_or(Refusal::MemberNotFound)?;
        let member = others.remove(position);
        if member.started() && !others.iter().any(Member::started) {
            return Err(Refusal::NotEnoughStarted);
        }
        self.store.delete(&member.key());
        // Delete the member's claims, because no other node would release them.
        let held = self.catalog.origins.iter().filter(|(_, claim)| claim.origin.node == id);
        let keys = match self.rules {
            Rules::OfLevel => held.map(|(mount, _)| crate::origin_key(mount)).collect(),
            Rules::FirstRelease => first_release::origin_keys_of(&self.store, id),
        };
        for key in keys {
            self.store.delete(&key);
        }
        self.removed.insert(id);
        self.member_levels.remove(&id);
        Ok(Response::Member(member))
    }
}

impl Command {
    /// Rejects a command that is invalid in any state. As in etcd, this check precedes the permission check. Its
    /// running time is linear in the command's size.
    pub fn check(&self) -> Result<(), Refusal> {
        self.check_with_rules(Rules::OfLevel)
    }

    fn check_with_rules(&self, rules: Rules) -> Result<(), Refusal> {
        match self {
            Self::Put(request) => txn::check_put(request),
            Self::Delete(request) if request.key.is_empty() => Err(Refusal::EmptyKey),
            Self::Txn(request) => request.check_with_rules(rules),
            // Reject a nested `As`, which would let a caller impersonate another user.
            Self::As(_) => Err(AuthRefusal::Denied.into()),
            _ => Ok(()),
        }
    }
}

pub(crate) fn branch(txn: &TxnRequest, succeeded: bool) -> &[Op] {
    if succeeded { &txn.success } else { &txn.failure }
}
