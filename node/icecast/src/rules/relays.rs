//! Which mounts the local Icecast fetches for itself.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, Mount, MountName};

/// An origin and its two followers: up to so many nodes each has every mount that is on air.
const ALL_COPY_MAX: usize = 3;

/// The mounts that the local Icecast fetches from the front when somebody asks it for one that it is not fed. That does not hang on
/// what is on air, so that sources come and go without a reload. A relay that is taken out of the configuration lets its listeners go:
/// one that was there before stays as long as its mount.
#[must_use]
pub fn relayed(before: &BTreeSet<MountName>, catalog: &Catalog) -> BTreeSet<MountName> {
    let may_be_unfed = |name: &MountName, mount: &Mount| {
        catalog.members.len() > ALL_COPY_MAX
            || before.contains(name)
            || mount.relay.as_ref().is_some_and(|relay| relay.on_demand)
    };
    catalog.mounts.iter().filter(|(name, mount)| may_be_unfed(name, mount)).map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_placement::example::{Example, name};

    #[test]
    fn relays_are_where_a_node_may_lack_a_mount_and_nobody_is_let_go_by_a_new_configuration() {
        let (none, one) = (BTreeSet::new(), BTreeSet::from([name("/a")]));
        let [mut three, mut four] = [3, 4].map(Example::nodes);
        three.on_air("/a", 2, 7, 1, &[2]);
        four.mount("/a");
        assert_eq!(relayed(&none, &three.view.catalog), none, "all three have it, and feed it");
        assert_eq!(relayed(&none, &four.view.catalog), one, "also before it is on air");
        assert_eq!(relayed(&one, &three.view.catalog), one, "the fourth node has left");
        three.view.catalog.mounts.clear();
        assert_eq!(relayed(&one, &three.view.catalog), none, "it was deleted");
    }
}
