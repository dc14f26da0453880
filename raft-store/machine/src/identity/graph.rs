//! Follows sources and fallbacks from one identity to the next. `apply` uses the results, so they must not change.

use std::{collections::BTreeSet, sync::Arc};

use super::{FallbackGrant, MountIdentity};
use crate::{MountName, SharedMap};

pub(super) type Identities = SharedMap<MountName, Arc<MountIdentity>>;

/// Maximum number of mounts that one search visits. It bounds the cost of `apply`, and is far more than the chains
/// that radioctl accepts.
const MOUNTS_MAX: usize = 64;

/// The names of `start`, and of the mounts whose audio can reach it through sources and fallbacks.
pub(super) fn reach<'a>(all: &'a Identities, start: &'a MountName) -> BTreeSet<&'a MountName> {
    let (mut seen, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(name) = open.pop().filter(|_| seen.len() < MOUNTS_MAX) {
        if seen.insert(name) {
            open.extend(all.get(name).into_iter().flat_map(|it| it.fallbacks.keys().chain(&it.source)));
        }
    }
    seen
}

/// Takes the protected audio of `closed` from the fallbacks of the mounts for which `is_affected` holds. Returns the
/// mounts that have lost it.
pub(super) fn withdraw_from_fallbacks(
    closed: &MountName,
    all: &mut Identities,
    is_affected: impl Fn(&MountName) -> bool,
) -> Vec<MountName> {
    let before = all.clone();
    let withdrawn = BTreeSet::from_iter(Chain::of(&before, closed).0.into_iter().map(|(name, _)| name));
    let is_protected = |name: &&MountName| before.get(*name).is_some_and(|it| it.is_protected);
    let mut players = Vec::new();
    for (name, old) in before.iter().filter(|(name, it)| !it.fallbacks.is_empty() && is_affected(name)) {
        let mut new = MountIdentity::clone(old);
        for (fallback, grant) in &mut new.fallbacks {
            let reached = reach(&before, fallback);
            if reached.contains(closed) {
                let kept = reached.into_iter().filter(is_protected);
                let kept = kept.filter(|it| !withdrawn.contains(it) && old.is_granted(fallback, it));
                *grant = FallbackGrant::Mounts(kept.cloned().collect());
            }
        }
        if new != **old {
            all.insert(name.clone(), new.into());
            players.push(name.clone());
        }
    }
    players
}

/// A mount, followed by the existing mounts from which it is transcoded.
pub(super) struct Chain<'a>(pub(super) Vec<(&'a MountName, &'a MountIdentity)>);

impl<'a> Chain<'a> {
    pub(super) fn of(all: &'a Identities, name: &MountName) -> Self {
        let (mut chain, mut next) = (Vec::new(), all.get_key_value(name));
        while let Some((name, identity)) =
            next.filter(|(name, _)| chain.len() < MOUNTS_MAX && chain.iter().all(|(seen, _)| seen != name))
        {
            chain.push((name, &**identity));
            next = identity.source.as_ref().and_then(|source| all.get_key_value(source));
        }
        Self(chain)
    }

    /// Whether the chain has this mount, and not just another one of the same name.
    pub(super) fn contains(&self, name: &MountName, identity: &MountIdentity) -> bool {
        self.0.iter().any(|(own_name, own)| *own_name == name && own.created == identity.created)
    }

    /// Whether the chain ends at a mount whose source has unknown rules.
    pub(super) fn is_cut_off(&self) -> bool {
        let is_missing = |source: &MountName| self.0.iter().all(|(name, _)| *name != source);
        self.0.last().is_some_and(|(_, last)| !last.was_source_open && last.source.as_ref().is_some_and(is_missing))
    }

    pub(super) fn is_protected(&self) -> bool {
        self.0.iter().any(|(_, mount)| mount.is_protected)
    }

    /// The sources that pass on listener rules, or hide the mount.
    pub(super) fn guarded_sources(&self) -> impl Iterator<Item = &(&'a MountName, &'a MountIdentity)> {
        self.0.iter().skip(1).filter(|(_, source)| source.is_protected || source.is_hidden)
    }
}
