//! Selects the mounts whose fallback may have to start. Idle mounts are left out, so that they use no CPU. This module
//! does no IO.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, Claim, FileName, Mount, MountName, SharedMap};
use autoradio_placement::failover::fallback::is_programme;
use autoradio_stream::mount_index::{Dependents, Mounts, changes};

/// An index of the mounts that have a fallback.
#[derive(Default)]
pub(super) struct Candidates {
    mounts: Mounts,
    by_fallback_mount: Dependents,
    with_fallback: BTreeSet<MountName>,
    /// The claims as of the last poll. The field `by_claims` lists the mounts that need a check because of these
    /// claims.
    claims: SharedMap<MountName, Claim>,
    by_claims: BTreeSet<MountName>,
    with_files: BTreeSet<MountName>,
    with_playlists: BTreeSet<MountName>,
    /// The mounts in `with_files` for which a transcoded file exists.
    with_rendition: BTreeSet<MountName>,
    /// The mounts that were in use at the last poll.
    in_use: BTreeSet<MountName>,
}

impl Candidates {
    /// Returns the mounts to check now: those that have a claim, a log on this node (`logs`) or a fallback with audio,
    /// and those that were edited. A mount is returned one last time after it becomes idle or is deleted, so that the
    /// caller can clean up its state.
    pub(super) fn poll<'a>(
        &mut self,
        catalog: &'a Catalog,
        logs: impl Iterator<Item = &'a MountName>,
    ) -> BTreeSet<MountName> {
        let mut due = std::mem::take(&mut self.in_use);
        for change in changes(&self.mounts, &catalog.mounts) {
            self.by_fallback_mount.update(&change, Mount::fallback_mounts);
            if change.new.is_some_and(|mount| mount.files().next().is_some()) {
                self.with_files.insert(change.name.clone());
            } else {
                self.with_files.remove(change.name);
                self.with_rendition.remove(change.name);
            }
            if change.new.is_some_and(|mount| mount.stand_ins().next().is_some()) {
                self.with_fallback.insert(change.name.clone());
            } else {
                self.with_fallback.remove(change.name);
            }
            if change.new.is_some_and(|mount| mount.has_playout()) {
                self.with_playlists.insert(change.name.clone());
            } else {
                self.with_playlists.remove(change.name);
            }
            due.insert(change.name.clone());
        }
        let has_fallback = |name: &&MountName| self.with_fallback.contains(*name);
        if !self.mounts.ptr_eq(&catalog.mounts) || !self.claims.ptr_eq(&catalog.origins) {
            (self.mounts, self.claims) = (catalog.mounts.clone(), catalog.origins.clone());
            let with_programme = catalog.origins.iter().filter(|(_, claim)| is_programme(claim));
            let dependents = with_programme.flat_map(|(name, _)| self.by_fallback_mount.of(name));
            self.by_claims = catalog.origins.keys().filter(has_fallback).chain(dependents).cloned().collect();
        }
        let mut in_use = self.by_claims.clone();
        in_use.extend(logs.filter(has_fallback).cloned());
        in_use.extend(self.with_rendition.iter().chain(&self.with_playlists).cloned());
        due.extend(in_use.iter().cloned());
        self.in_use = in_use;
        due
    }

    /// Refreshes the set of mounts that have a transcoded fallback file. The catalog does not list transcoded files, so
    /// each one is looked up with `exists`.
    pub(super) fn find_renditions(&mut self, exists: impl Fn(&FileName, &MountName) -> bool) {
        let has_one = |name: &&MountName| {
            self.mounts.get(*name).is_some_and(|mount| mount.files().any(|file| exists(file, name)))
        };
        self.with_rendition = self.with_files.iter().filter(has_one).cloned().collect();
    }

    /// Whether any mount had a fallback at the last poll.
    pub(super) fn has_fallbacks(&self) -> bool {
        !self.with_fallback.is_empty()
    }

    pub(super) fn has_rendition(&self, name: &MountName) -> bool {
        self.with_rendition.contains(name)
    }
}

#[cfg(test)]
mod tests {
    use std::{iter::empty, sync::Arc};

    use autoradio_machine::{Claim, FALLBACK_PRIORITY, Fallback, Origin};

    use super::*;

    fn name(n: usize) -> MountName {
        MountName::parse(&format!("/m{n}")).unwrap()
    }

    /// Each mount falls back to the next one, then to a file, then to silence.
    fn chain(length: usize) -> (Catalog, Candidates) {
        let mount = |n| {
            let fallback = vec![Fallback::Mount(name(n + 1)), "file:a.mp3".parse().unwrap(), Fallback::Silence];
            (name(n), Arc::new(Mount { fallback, ..Mount::default() }))
        };
        let catalog = Catalog { mounts: (0..length).map(mount).collect(), ..Catalog::default() };
        let mut candidates = Candidates::default();
        assert_eq!(candidates.poll(&catalog, empty()).len(), length, "a new mount is checked once");
        (catalog, candidates)
    }

    fn claim(priority: i32) -> Claim {
        Claim { epoch: 1, origin: Arc::new(Origin { priority, user_agent: "silence".into(), ..Origin::default() }) }
    }

    #[test]
    fn idle_mounts_are_not_checked() {
        let (mut catalog, mut candidates) = chain(10_000);
        candidates.find_renditions(|_, _| false);
        assert!(candidates.poll(&catalog, empty()).is_empty());
        catalog.mounts.remove(&name(7));
        assert_eq!(candidates.poll(&catalog, empty()), [name(7)].into());
        assert!(candidates.poll(&catalog, empty()).is_empty());
    }

    #[test]
    fn no_fallbacks_remain_after_the_last_mount_is_deleted() {
        let (_, mut candidates) = chain(1);
        assert!(candidates.has_fallbacks());
        assert_eq!(candidates.poll(&Catalog::default(), empty()), [name(0)].into());
        assert!(!candidates.has_fallbacks());
    }

    #[test]
    fn a_source_wakes_its_mount_and_those_that_fall_back_to_it() {
        let (mut catalog, mut candidates) = chain(100);
        catalog.origins.insert(name(50), claim(0));
        assert_eq!(candidates.poll(&catalog, empty()), [name(49), name(50)].into());
        catalog.origins.insert(name(49), claim(FALLBACK_PRIORITY));
        assert_eq!(candidates.poll(&catalog, empty()), [name(49), name(50)].into(), "silence is not a programme");
        catalog.origins.clear();
        assert_eq!(candidates.poll(&catalog, empty()).len(), 2, "the end of a claim is seen");
        assert!(candidates.poll(&catalog, empty()).is_empty());
    }

    #[test]
    fn a_log_or_a_transcoded_file_wakes_a_mount() {
        let (catalog, mut candidates) = chain(100);
        candidates.find_renditions(|_, mount| *mount == name(3));
        assert_eq!(candidates.poll(&catalog, [name(8)].iter()), [name(3), name(8)].into());
        assert!(candidates.has_rendition(&name(3)) && !candidates.has_rendition(&name(8)));
    }
}
