//! Building blocks for reconcilers that index the mounts, so that a mount costs CPU only when it changes or is in use.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{Mount, MountName, SharedMap};
use imbl::ordmap::DiffItem;

/// The catalog's mounts.
pub type Mounts = SharedMap<MountName, Arc<Mount>>;

/// A mount that was created (no `old`), edited, or deleted (no `new`).
pub struct Change<'a> {
    /// The mount's name.
    pub name: &'a MountName,
    /// The settings before the change.
    pub old: Option<&'a Mount>,
    /// The settings after the change.
    pub new: Option<&'a Mount>,
}

/// The differences between two versions of the catalog's mounts. Subtrees that both versions share are skipped.
pub fn changes<'a>(before: &'a Mounts, after: &'a Mounts) -> impl Iterator<Item = Change<'a>> {
    before.diff(after).map(|item| match item {
        DiffItem::Add(name, new) => Change { name, old: None, new: Some(new) },
        DiffItem::Update { old: (_, old), new: (name, new) } => Change { name, old: Some(old), new: Some(new) },
        DiffItem::Remove(name, old) => Change { name, old: Some(old), new: None },
    })
}

/// For each mount, the mounts that take their audio from it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Dependents(BTreeMap<MountName, BTreeSet<MountName>>);

impl Dependents {
    /// Applies a change. `inputs` lists the mounts that a mount takes audio from.
    pub fn update<'a, I>(&mut self, change: &Change<'a>, inputs: impl Fn(&'a Mount) -> I)
    where
        I: IntoIterator<Item = &'a MountName>,
    {
        for input in change.old.into_iter().flat_map(&inputs) {
            let Some(dependents) = self.0.get_mut(input) else { continue };
            dependents.remove(change.name);
            if dependents.is_empty() {
                self.0.remove(input);
            }
        }
        for input in change.new.into_iter().flat_map(&inputs) {
            self.0.entry(input.clone()).or_default().insert(change.name.clone());
        }
    }

    /// The mounts that take their audio from `input`.
    pub fn of(&self, input: &MountName) -> impl Iterator<Item = &MountName> {
        self.0.get(input).into_iter().flatten()
    }

    /// Whether no mount takes its audio from another.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn name(n: usize) -> MountName {
        MountName::parse(&format!("/m{n}")).unwrap()
    }

    #[test]
    fn an_index_that_follows_changes_equals_one_built_from_scratch() {
        let follow = |index: &mut Dependents, before: &Mounts, after: &Mounts| {
            changes(before, after).inspect(|change| index.update(change, |mount| &mount.variants)).count()
        };
        let (mut rng, mut mounts, mut index) = (fastrand::Rng::with_seed(1), Mounts::new(), Dependents::default());
        for _ in 0..200 {
            let (before, edits) = (mounts.clone(), rng.usize(1..60));
            for _ in 0..edits {
                let (edited, variants) = (name(rng.usize(..3_000)), vec![name(rng.usize(..50)), name(rng.usize(..50))]);
                match rng.u8(..4) {
                    0 => mounts.remove(&edited),
                    _ => mounts.insert(edited, Arc::new(Mount { variants, ..Mount::default() })),
                };
            }
            assert!(follow(&mut index, &before, &mounts) <= edits);
            let mut fresh = Dependents::default();
            follow(&mut fresh, &Mounts::new(), &mounts);
            assert_eq!(index, fresh);
        }
        follow(&mut index, &mounts, &Mounts::new());
        assert!(index.is_empty());
    }
}
