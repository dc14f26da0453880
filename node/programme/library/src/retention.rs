//! Decides how long the episodes of a show are stored. This module does no IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_files::rules::deletion::Rule;
use autoradio_machine::{
    Catalog, Mount, MountName, SharedMap, UniqueId,
    bin::BinId,
    library::{BroadcastKey, Clip},
    show::Show,
};

/// An episode can be built for this long after its broadcast. It is stored for at least as long, so a deleted episode
/// is never built again.
pub const BUILD_WINDOW_S: u64 = 2 * 86_400;

/// How long a show's episodes are stored, from the end of their broadcasts.
#[must_use]
pub fn keep_ms(mount: &Mount, show: &Show) -> u64 {
    show.publishing.expire_ms().max(BUILD_WINDOW_S.max(mount.record_s.map_or(0, u64::from)) * 1_000)
}

/// The episodes and uploads that one show has stored under one id of its mount.
pub struct Collection<'a> {
    /// The show's id.
    pub show: UniqueId,
    /// The mount's id.
    pub mount: UniqueId,
    /// `None` if the show or its mount has been deleted.
    pub owner: Option<(&'a MountName, &'a Mount, &'a Show)>,
    /// If it has no owner, the entries of the bin with which it would return. Nothing expires while there are any.
    pub in_bin: Vec<BinId>,
}

impl Collection<'_> {
    /// Its name in the ledger of the deletion guard.
    #[must_use]
    pub fn subject(&self) -> String {
        format!("episodes/{}/{}", self.mount, self.show)
    }

    /// Its entries among the library's episodes or uploads.
    pub fn entries<'m, T: Clone>(
        &self,
        map: &'m SharedMap<BroadcastKey, T>,
    ) -> impl Iterator<Item = (&'m BroadcastKey, &'m T)> + use<'m, T> {
        let mount = self.mount;
        map.range(BroadcastKey::all_of(self.show, mount)).filter(move |(key, _)| key.mount == mount)
    }

    /// The audio of its episodes and uploads.
    pub fn clips<'c>(&self, catalog: &'c Catalog) -> impl Iterator<Item = &'c Clip> + use<'c> {
        let episodes = self.entries(&catalog.library.episodes).flat_map(|(_, episode)| episode.clips());
        episodes.chain(self.entries(&catalog.library.uploads).map(|(_, clip)| &**clip))
    }

    /// Its retention setting. The deletion of a show thus takes effect as late as a shorter setting does.
    #[must_use]
    pub fn rule(&self) -> Rule {
        let without_owner_s = if self.in_bin.is_empty() { BUILD_WINDOW_S } else { u64::MAX };
        Rule {
            keep_s: self.owner.map_or(without_owner_s, |(_, mount, show)| keep_ms(mount, show) / 1_000),
            scope: self.owner.is_some().into(),
        }
    }
}

/// All collections that have an entry.
#[must_use]
pub fn collections(catalog: &Catalog) -> Vec<Collection<'_>> {
    let keys = catalog.library.episodes.keys().chain(catalog.library.uploads.keys());
    let mut seen = BTreeSet::new();
    let samples: Vec<&BroadcastKey> = keys.filter(|key| seen.insert((key.show, key.mount))).collect();
    // A copy of a mount's settings has the same ids of shows.
    let mut shows = BTreeMap::<UniqueId, Vec<_>>::new();
    for (name, mount) in catalog.mounts.iter().filter(|_| !samples.is_empty()) {
        mount.shows.iter().for_each(|show| shows.entry(show.id).or_default().push((name, &**mount, show)));
    }
    let collection = |key: &BroadcastKey| {
        let owner = shows.get(&key.show).into_iter().flatten().find(|(name, ..)| catalog.owns_broadcast(name, key));
        let entries = catalog.bin.except_tracks().take_while(|_| owner.is_none());
        let in_bin = entries.filter(|(_, item)| item.has_episodes_of(key.show, key.mount)).map(|(id, _)| id).collect();
        Collection { show: key.show, mount: key.mount, owner: owner.copied(), in_bin }
    };
    samples.into_iter().map(collection).collect()
}
