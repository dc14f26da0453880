//! Decisions about this node's transcoding leases.

use autoradio_machine::{Catalog, MountName, NodeId, Revision, Transcode};

use super::Vacancy;

/// The state of one output of a running job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lease {
    /// This node holds the lease, which is either stored in the cluster or still provisional.
    Held,
    /// No node has the lease.
    Expired,
    /// Another node has the lease, the mount was deleted, or its transcoding settings have changed.
    Lost,
}

/// The lease state of an output that node `me` started with `settings`. The state does not depend on any other mount.
#[must_use]
pub fn lease(catalog: &Catalog, me: NodeId, mount: &MountName, settings: &Transcode) -> Lease {
    let is_unchanged = catalog.mounts.get(mount).is_some_and(|mount| mount.transcode.as_ref() == Some(settings));
    match catalog.transcoders.get(mount) {
        Some(lease) if is_unchanged && lease.node == me => Lease::Held,
        None if is_unchanged => Lease::Expired,
        _ => Lease::Lost,
    }
}

/// Returns the revision that node `me` reports when it provisionally takes the transcoder leases on the mounts in
/// `vacancy`. The revision is higher than that of every lease being replaced, whether stored or provisional. Returns
/// `None` if another node has taken one of the mounts since the vacancy was found.
#[must_use]
pub fn provisional_revision(catalog: &Catalog, me: NodeId, vacancy: &Vacancy) -> Option<Revision> {
    vacancy.expected.iter().try_fold(catalog.revision, |highest, (name, expected)| {
        match catalog.transcoders.get(name).filter(|lease| lease.node != me) {
            Some(lease) => (lease.revision == *expected).then(|| highest.max(expected.saturating_add(1))),
            None => Some(highest),
        }
    })
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, Transcoding};

    use super::*;
    use crate::{
        example::{Example, name},
        failover::transcode::Job,
    };

    #[test]
    fn output_depends_only_on_its_own_settings_and_lease() {
        let (mut it, settings) = (Example::nodes(2), Transcode::new(name("/live"), Codec::Mp3));
        let paths = ["/kept", "/edited", "/deleted", "/taken", "/expired"];
        for path in paths {
            it.mount(path).transcode = Some(settings.clone());
            it.view.catalog.transcoders.insert(name(path), Transcoding { node: 1, revision: 5 });
        }
        it.mount("/kept").title = Some("another name".into());
        it.mount("/edited").transcode = Some(Transcode::new(name("/live"), Codec::Opus));
        let catalog = &mut it.view.catalog;
        catalog.mounts.remove(&name("/deleted"));
        catalog.transcoders.insert(name("/taken"), Transcoding { node: 2, revision: 9 });
        catalog.transcoders.remove(&name("/expired"));
        let states = paths.map(|path| lease(catalog, 1, &name(path), &settings));
        assert_eq!(states, [Lease::Held, Lease::Lost, Lease::Lost, Lease::Lost, Lease::Expired]);
    }

    #[test]
    fn provisional_lease_replaces_only_the_one_that_was_found_vacant() {
        let revision = |expected, in_force: Option<(NodeId, Revision)>| {
            let leases = in_force.map(|(node, revision)| (name("/a"), Transcoding { node, revision }));
            let catalog = Catalog { revision: 20, transcoders: leases.into_iter().collect(), ..Catalog::default() };
            let job = Job { source: name("/live"), outputs: [].into() };
            provisional_revision(&catalog, 1, &Vacancy { job, expected: [(name("/a"), expected)].into() })
        };
        assert_eq!(revision(0, None), Some(20));
        assert_eq!(revision(5, Some((1, 5))), Some(20), "this node's lease from before a restart");
        assert_eq!(revision(5, Some((2, 5))), Some(20), "a dead node's stored lease");
        assert_eq!(revision(20, Some((2, 20))), Some(21), "a dead node's provisional lease");
        assert_eq!((revision(0, Some((2, 20))), revision(5, Some((3, 20)))), (None, None));
    }
}
