//! Keeps the identities in step with the mounts. This runs in `apply` after every command, so it covers every way of
//! changing a mount. Its results are replicated state and must not change.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, de::IgnoredAny};

use super::{
    FallbackGrant, Identity, MountIdentity, UniqueId,
    graph::{Chain, Identities, reach, withdraw_from_fallbacks},
    key, mount_in,
};
use crate::{
    Caller, CallerIdentity, Level, MOUNTS_PREFIX, Machine, MountName, Span, mount_rights::ListenerRules, origin_key,
    values,
};

/// The part of a mount that is read here. It is separate from [`crate::Mount`], which later versions may extend.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    djs: BTreeMap<String, IgnoredAny>,
    hidden: bool,
    fallback: Vec<String>,
    transcode: Option<Transcode>,
}

#[derive(Deserialize)]
struct Transcode {
    source: MountName,
}

impl Machine {
    /// Writes the identities that the pending changes affect. `caller` is `None` for a node's own command.
    pub(crate) fn update_identities(&mut self, caller: Option<&Caller>) {
        if self.level < Level::EIGHTH {
            return;
        }
        // A deleted identity key counts as a change too, so that the identity is written again.
        let mount_of = |key: &[u8]| match key.starts_with(MOUNTS_PREFIX.as_bytes()) {
            true => MountName::from_key(MOUNTS_PREFIX, key).ok(),
            false => key.starts_with(super::PREFIX.as_bytes()).then(|| mount_in(key))?,
        };
        let changed: BTreeSet<_> = self.store.pending().iter().filter_map(|key| mount_of(key)).collect();
        if changed.is_empty() {
            return;
        }
        let (before, at_ms) = (self.catalog.identities.clone(), caller.map_or(0, |caller| caller.at_ms));
        let mut after = before.clone();
        for name in &changed {
            match self.next_identity(name, before.get(name).map(|it| &**it), at_ms) {
                Some(identity) => after.insert(name.clone(), identity.into()),
                None => after.remove(name),
            };
        }
        let is_link_broken = |name| {
            let is_same = |old: &MountIdentity, new: &MountIdentity| {
                old.created == new.created && old.source == new.source && old.fallbacks.len() == new.fallbacks.len()
            };
            before.get(name).is_some_and(|old| after.get(name).is_none_or(|new| !is_same(old, new)))
        };
        let mut written = changed.clone();
        if changed.iter().any(is_link_broken) {
            let affected =
                before.keys().filter_map(|name| Some((name, self.after_loss(name, (&before, &after), caller)?)));
            for (name, identity) in affected.collect::<Vec<_>>() {
                after.insert(name.clone(), identity.into());
                written.insert(name.clone());
            }
        }
        if self.level >= Level::ELEVENTH {
            written.extend(self.withdraw_private_audio(&changed, &before, &mut after));
        }
        for name in &written {
            let Some(mut identity) = after.get(name).map(|it| MountIdentity::clone(it)) else {
                self.store.delete(&key(name));
                continue;
            };
            self.grant_new_fallbacks(name, &mut identity, &after, caller);
            identity.had_protected_fallback &= Chain::of(&after, name).is_protected();
            if before.get(name).is_some_and(|old| old.started != identity.started && old.created == identity.created) {
                // As for a deleted mount, the claim ends with the mount's log.
                self.store.delete(&origin_key(name));
            }
            self.put_identity(name, &identity);
        }
    }

    /// Ends the fallbacks that would newly pass audio from a mount that needs credentials to one that needs none.
    /// Returns the mounts that have lost a fallback.
    fn withdraw_private_audio(
        &self,
        changed: &BTreeSet<MountName>,
        before: &Identities,
        after: &mut Identities,
    ) -> Vec<MountName> {
        let needs_credentials =
            |json: &[u8]| serde_json::from_slice(json).is_ok_and(|it: ListenerRules| it.needs_credentials());
        let (now, mut players) = (after.clone(), Vec::new());
        let was_private = |name: &MountName| {
            let is_own =
                |name: &MountName| self.store.committed(&name.key()).is_some_and(|it| needs_credentials(it.value));
            Chain::of(before, name).0.iter().any(|(name, it)| it.is_protected && is_own(name))
        };
        let is_private = |name: &MountName| {
            let is_own = |name: &MountName| self.store.get(&name.key()).is_some_and(|it| needs_credentials(it.value));
            Chain::of(&now, name).0.iter().any(|(name, it)| it.is_protected && is_own(name))
        };
        for name in changed.iter().filter(|name| before.contains_key(*name) && now.contains_key(*name)) {
            match (was_private(name), is_private(name)) {
                (false, true) => players.extend(withdraw_from_fallbacks(name, after, |it| !is_private(it))),
                (true, false) => {
                    let is_opened = |it: &MountName| was_private(it) && !is_private(it);
                    let reached = now.keys().filter(|it| is_opened(it)).flat_map(|it| reach(&now, it));
                    for closed in BTreeSet::from_iter(reached.filter(|it| is_private(it))) {
                        players.extend(withdraw_from_fallbacks(closed, after, is_opened));
                    }
                }
                _ => {}
            }
        }
        players
    }

    /// Gives the existing mounts and DJs their identities, when the cluster reaches [`Level::EIGHTH`]. They keep the
    /// data that is stored under their names, and the protected audio that their fallbacks reach now.
    pub(crate) fn migrate_identities(&mut self) {
        let names_below = |prefix: &str| {
            let (start, end) = (format!("{prefix}/"), format!("{prefix}0"));
            let pairs = self.store.newest(Span { start: start.as_bytes(), end: end.as_bytes() });
            pairs.filter_map(|pair| MountName::from_key(prefix, pair.key).ok()).collect::<Vec<_>>()
        };
        // An import from etcd keeps the identities, but starts at the first level.
        let (imported, mut all) = (self.catalog.identities.clone(), Identities::new());
        for name in names_below(MOUNTS_PREFIX) {
            let Some(mut identity) = self.next_identity(&name, imported.get(&name).map(|it| &**it), 0) else {
                continue;
            };
            self.grant_new_fallbacks(&name, &mut identity, &all, None);
            all.insert(name, Arc::new(identity));
        }
        for name in names_below(super::PREFIX).iter().filter(|name| !all.contains_key(*name)) {
            self.store.delete(&key(name));
        }
        let mut deleted_ms = BTreeMap::new();
        for entry in self.audit().filter(|entry| entry.action == "mount deleted") {
            deleted_ms.entry(entry.target.clone()).or_insert(entry.at_ms);
        }
        for (name, identity) in &all {
            let (mut identity, chain) = (MountIdentity::clone(identity), Chain::of(&all, name));
            if imported.get(name).is_none_or(|it| it.created != identity.created) {
                identity.own.earlier.extend((!chain.is_cut_off()).then_some(UniqueId::NONE));
                let deletions = chain.0.iter().filter_map(|(name, _)| deleted_ms.get(name.as_str()));
                identity.migrated_from_ms = deletions.copied().max().unwrap_or(0);
                for (dj, identity) in &mut identity.djs {
                    identity.earlier.insert(UniqueId::of_dj_name(dj));
                }
                // The authors of these fallbacks are unknown.
                for (fallback, grant) in &mut identity.fallbacks {
                    let is_protected = |name: &&MountName| all.get(*name).is_some_and(|it| it.is_protected);
                    *grant = FallbackGrant::Mounts(
                        reach(&all, fallback).into_iter().filter(is_protected).cloned().collect(),
                    );
                }
            }
            self.put_identity(name, &identity);
        }
    }

    /// Gives a mount's DJs their earlier identities, and the mount too if it `is_new`.
    pub(crate) fn adopt_identity(&mut self, name: &MountName, mut saved: MountIdentity, is_new: bool) {
        let stored = self.store.get(&key(name)).and_then(|pair| MountIdentity::from_json(pair.value).ok());
        let Some(mut identity) = stored else { return };
        for (dj, current) in &mut identity.djs {
            if let Some(earlier) = saved.djs.remove(dj) {
                *current = earlier;
            }
        }
        if is_new {
            identity.own = saved.own;
            identity.migrated_from_ms = saved.migrated_from_ms;
            identity.had_protected_fallback = saved.had_protected_fallback;
        }
        self.put_identity(name, &identity);
    }

    pub(super) fn put_identity(&mut self, name: &MountName, identity: &MountIdentity) {
        let (key, value) = (key(name), values::json(identity));
        if self.store.get(&key).is_none_or(|stored| *stored.value != value || stored.version.lease != 0) {
            self.store.put(&key, value, 0);
        }
    }

    fn new_identity(&self, name: &str, at_ms: u64) -> Identity {
        let numbers = [self.cluster_id.unwrap_or_default(), self.pending_revision(), at_ms];
        Identity { id: UniqueId::derive(numbers, name), earlier: BTreeSet::new() }
    }

    fn pending_revision(&self) -> u64 {
        self.store.current().unsigned_abs() + 1
    }

    fn settings(&self, name: &MountName) -> Settings {
        self.store.get(&name.key()).and_then(|pair| serde_json::from_slice(pair.value).ok()).unwrap_or_default()
    }

    /// The identity that matches a mount's stored settings, or `None` if there is no such mount.
    fn next_identity(&self, name: &MountName, old: Option<&MountIdentity>, at_ms: u64) -> Option<MountIdentity> {
        let (stored, settings) = (self.store.get(&name.key())?, self.settings(name));
        let created = stored.version.create_revision.unsigned_abs();
        let mut identity = old.filter(|old| old.created == created).cloned().unwrap_or_else(|| MountIdentity {
            own: self.new_identity(name.as_str(), at_ms),
            created,
            started: created,
            ..MountIdentity::default()
        });
        identity.djs.retain(|dj, _| settings.djs.contains_key(dj));
        for dj in settings.djs.into_keys() {
            identity.djs.entry(dj).or_insert_with_key(|dj| self.new_identity(&format!("{name} {dj}"), at_ms));
        }
        let rules = serde_json::from_slice::<ListenerRules>(stored.value);
        identity.is_protected = !rules.is_ok_and(|rules| rules == ListenerRules::default());
        identity.is_hidden = settings.hidden;
        let source = settings.transcode.map(|transcode| transcode.source);
        identity.was_source_open &= source == identity.source;
        identity.source = source;
        identity.fallbacks.retain(|other, _| settings.fallback.iter().any(|it| it == other.as_str()));
        Some(identity)
    }

    /// The new identity of a mount that has lost a source or a fallback; `None` if it is not affected.
    fn after_loss(
        &self,
        name: &MountName,
        (before, after): (&Identities, &Identities),
        caller: Option<&Caller>,
    ) -> Option<MountIdentity> {
        let (old, current) = (before.get(name)?, after.get(name)?);
        if old.created != current.created || (old.source.is_none() && old.fallbacks.is_empty()) {
            return None;
        }
        let mut new = MountIdentity::clone(current);
        let is_deleted = |name: &MountName| {
            before.get(name).is_some_and(|old| after.get(name).is_none_or(|it| it.created != old.created))
        };
        let (had, has) = (Chain::of(before, name), Chain::of(after, name));
        if old.source == new.source && old.source.as_ref().is_some_and(is_deleted) {
            new.was_source_open = !had.is_cut_off() && had.guarded_sources().next().is_none();
        }
        for (fallback, grant) in &mut new.fallbacks {
            let reached = reach(before, fallback);
            if reached.iter().any(|it| is_deleted(it)) {
                let kept = reached.into_iter().filter(|it| !is_deleted(it) && current.is_granted(fallback, it));
                *grant = FallbackGrant::Mounts(kept.cloned().collect());
            }
        }
        if had.guarded_sources().any(|(name, source)| !has.contains(name, source)) {
            // The mount's log and recordings hold audio that its new rules may not protect, so it starts afresh.
            new.own = self.new_identity(name.as_str(), caller.map_or(0, |caller| caller.at_ms));
            (new.started, new.had_protected_fallback) = (self.pending_revision(), false);
            if had.is_protected() && !has.is_protected() {
                new.fallbacks.values_mut().for_each(|grant| *grant = FallbackGrant::Mounts(BTreeSet::new()));
            }
        } else if had.is_protected() {
            let kept = reach(after, name);
            let is_lost = |it: &&MountName| {
                before.get(*it).is_some_and(|it| it.is_protected) && (!kept.contains(*it) || is_deleted(it))
            };
            // An operator who manages both mounts keeps the right to the audio.
            let manages = |it: &str| self.restricted(caller).is_some_and(|who| self.may_pass_on(who, it));
            let mut lost = reach(before, name).into_iter().filter(is_lost);
            new.had_protected_fallback |= lost.any(|it| !(manages(it.as_str()) && manages(name.as_str())));
        }
        (new != **current).then_some(new)
    }

    /// Records the protected audio that `caller` may pass on through each fallback that the mount has gained.
    fn grant_new_fallbacks(
        &self,
        name: &MountName,
        identity: &mut MountIdentity,
        all: &Identities,
        caller: Option<&Caller>,
    ) {
        for fallback in self.settings(name).fallback.iter().filter_map(|it| MountName::parse(it).ok()) {
            identity.fallbacks.entry(fallback).or_insert_with_key(|fallback| {
                let Some(who) = self.restricted(caller) else { return FallbackGrant::Any };
                let reached = reach(all, fallback).into_iter();
                FallbackGrant::Mounts(reached.filter(|it| self.may_pass_on(who, it.as_str())).cloned().collect())
            });
        }
    }

    /// The caller, unless they may change every mount.
    fn restricted<'a>(&self, caller: Option<&'a Caller>) -> Option<&'a CallerIdentity> {
        caller.map(|caller| &caller.who).filter(|who| !self.operates_all_mounts(who))
    }
}
