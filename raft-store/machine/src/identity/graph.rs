//! Follows sources and fallbacks from one identity to the next. `apply` uses the results, so they must not change.

use std::{collections::BTreeSet, sync::Arc};

use super::MountIdentity;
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
