//! Selects the mounts that the local Icecast relays on demand.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, Mount, MountName};

/// In a cluster of up to this many nodes, every node has the log of every live mount, either as the origin or as one of
/// the two followers.
const FULL_REPLICATION_NODES_MAX: usize = 3;

/// The mounts for which Icecast needs an on-demand relay from the HTTP server, because this node might not have their
/// logs. The result does not depend on which mounts are live, so Icecast needs no reload when sources connect or
/// disconnect. A relay listed in `before` is kept as long as its mount exists, because removing the relay would
/// disconnect its listeners.
#[must_use]
pub fn relayed(before: &BTreeSet<MountName>, catalog: &Catalog) -> BTreeSet<MountName> {
    let may_be_unfed = |name: &MountName, mount: &Mount| {
        catalog.members.len() > FULL_REPLICATION_NODES_MAX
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
    fn relay_is_added_when_needed_and_kept_until_the_mount_is_deleted() {
        let (none, one) = (BTreeSet::new(), BTreeSet::from([name("/a")]));
        let [mut three, mut four] = [3, 4].map(Example::nodes);
        three.on_air("/a", 2, 7, 1, &[2]);
        four.mount("/a");
        assert_eq!(relayed(&none, &three.view.catalog), none, "all three nodes feed the mount");
        assert_eq!(relayed(&none, &four.view.catalog), one, "even before the mount is live");
        assert_eq!(relayed(&one, &three.view.catalog), one, "the fourth node has left");
        three.view.catalog.mounts.clear();
        assert_eq!(relayed(&one, &three.view.catalog), none, "the mount was deleted");
    }
}
