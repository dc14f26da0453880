//! Selects the relays that may have to be fetched. On-demand relays without listeners are left out.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{Catalog, MountName, StationZone};
use autoradio_placement::ClusterView;
use autoradio_stream::mount_index::{Mounts, changes};

use super::job::Job;

/// The mounts that are relays.
#[derive(Default)]
pub(super) struct Relays {
    mounts: Mounts,
    permanent: BTreeSet<MountName>,
    on_demand: BTreeSet<MountName>,
    /// The mounts that have a show with a relay, each with the jobs of its shows.
    with_shows: BTreeMap<MountName, Vec<Job>>,
    /// The second and the revision for which those jobs were computed. Shows begin and end on whole seconds.
    computed: (u64, i64),
}

impl Relays {
    pub(super) fn update(&mut self, mounts: &Mounts) {
        for change in changes(&self.mounts, mounts) {
            self.permanent.remove(change.name);
            self.on_demand.remove(change.name);
            if change.new.is_some_and(|mount| mount.shows.iter().any(|show| show.relay().is_some())) {
                self.with_shows.entry(change.name.clone()).or_default();
            } else {
                self.with_shows.remove(change.name);
            }
            if let Some(relay) = change.new.and_then(|mount| mount.relay.as_ref()) {
                let kind = if relay.on_demand { &mut self.on_demand } else { &mut self.permanent };
                kind.insert(change.name.clone());
            }
        }
        self.mounts = mounts.clone();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.permanent.is_empty() && self.on_demand.is_empty() && self.with_shows.is_empty()
    }

    /// The relays of the shows that are on now or soon.
    pub(super) fn of_shows(&mut self, catalog: &Catalog, zone: &StationZone, now_ms: u64) -> Vec<(MountName, Job)> {
        let state = (now_ms / 1_000, catalog.revision);
        if !self.with_shows.is_empty() && std::mem::replace(&mut self.computed, state) != state {
            for (name, jobs) in &mut self.with_shows {
                *jobs = catalog
                    .mounts
                    .get(name)
                    .map(|mount| Job::of_shows(catalog, (name, mount), zone, now_ms))
                    .unwrap_or_default();
            }
        }
        self.with_shows.iter().flat_map(|(name, jobs)| jobs.iter().map(|job| (name.clone(), job.clone()))).collect()
    }

    /// The relays to check: all permanent relays, and the on-demand relays that have a claim or a listener on any node.
    pub(super) fn due(
        &self,
        view: &ClusterView,
        catalog: &Catalog,
        local_listeners: &BTreeSet<MountName>,
    ) -> BTreeSet<MountName> {
        let mut due = self.permanent.clone();
        if !self.on_demand.is_empty() {
            let logs = view.loads.values().flat_map(|report| &report.load.mounts);
            let with_listeners = logs.filter(|(_, log)| log.listeners > 0).map(|(name, _)| name).chain(local_listeners);
            due.extend(
                with_listeners.chain(catalog.origins.keys()).filter(|name| self.on_demand.contains(*name)).cloned(),
            );
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{Claim, Mount, Relay};
    use autoradio_placement::{Load, LoadReport, MountLoad};

    use super::*;

    fn name(n: usize) -> MountName {
        MountName::parse(&format!("/m{n}")).unwrap()
    }

    #[test]
    fn on_demand_relays_are_checked_only_while_in_use() {
        let relay = |on_demand| {
            let relay = Some(Relay { urls: Vec::new(), on_demand, allow_private: false });
            Arc::new(Mount { relay, ..Mount::default() })
        };
        let (mut view, mut relays) = (ClusterView::default(), Relays::default());
        view.catalog.mounts = (0..10_000).map(|n| (name(n), relay(true))).collect();
        relays.update(&view.catalog.mounts);
        assert!(relays.due(&view, &view.catalog, &BTreeSet::new()).is_empty());

        view.catalog.mounts.insert(name(1), relay(false));
        view.catalog.origins.insert(name(2), Claim { epoch: 1, origin: Arc::default() });
        let mounts = [(name(3), MountLoad { listeners: 1, ..MountLoad::default() })].into();
        view.loads.insert(2, LoadReport { age_ms: 0, load: Arc::new(Load { mounts, ..Load::default() }) });
        relays.update(&view.catalog.mounts);
        assert_eq!(relays.due(&view, &view.catalog, &[name(4)].into()), [1, 2, 3, 4].map(name).into());

        relays.update(&Mounts::new());
        assert!(relays.is_empty());
    }
}
