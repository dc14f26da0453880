//! All mount logs of this node.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{Catalog, MountName};
use autoradio_placement::MountLoad;
use tokio::sync::watch;
use tracing_mutex::stdsync::RwLock;

use super::{
    Audience, Isolation, ReplicationState, Shows,
    awake_clock::AwakeClock,
    live::{Listening, LiveMount},
};
use crate::audio_connections::AudioConnections;

const UNPOISONED: &str = "nothing panics while it holds the registry";

/// All mount logs of this node, by mount. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct OnAir {
    mounts: Arc<RwLock<BTreeMap<MountName, Arc<LiveMount>>>>,
    changed: watch::Sender<()>,
    kept_up: Arc<watch::Sender<BTreeSet<MountName>>>,
    heard_beside: Arc<RwLock<BTreeMap<MountName, u32>>>,
    sealed: watch::Sender<()>,
    clock: AwakeClock,
    audience: Audience,
    shows: Shows,
    isolation: Isolation,
    replication: ReplicationState,
    connections: AudioConnections,
    /// Each running source holds a clone of the inner one.
    source_count: Arc<SourceCount>,
}

#[derive(Debug, Default)]
struct SourceCount(Arc<()>);

impl OnAir {
    /// By which silence is counted.
    #[must_use]
    pub fn clock(&self) -> &AwakeClock {
        &self.clock
    }

    /// Who listens here, one by one.
    pub fn audience(&self) -> &Audience {
        &self.audience
    }

    /// Tells that a mount has ended, or one with listeners was sealed: that is once a second, also while it is silent.
    pub fn watch_sealed(&self) -> watch::Receiver<()> {
        self.sealed.subscribe()
    }

    /// From the clock, after a turn in which that was so.
    pub(crate) fn tell_sealed(&self) {
        self.sealed.send_replace(());
    }

    /// What is remembered of each mount's last source.
    #[must_use]
    pub fn shows(&self) -> &Shows {
        &self.shows
    }

    /// Whether this node is isolated, and the mounts that are starved here.
    #[must_use]
    pub fn isolation(&self) -> &Isolation {
        &self.isolation
    }

    /// How well this node's copies keep up.
    #[must_use]
    pub fn replication(&self) -> &ReplicationState {
        &self.replication
    }

    pub fn connections(&self) -> &AudioConnections {
        &self.connections
    }

    /// Counts a source as running until the result is dropped.
    pub(crate) fn count_source(&self) -> impl Send + use<> {
        self.source_count.0.clone()
    }

    pub(crate) fn running_sources(&self) -> usize {
        Arc::strong_count(&self.source_count.0) - 1
    }

    /// A mount's log, if this node has one.
    #[must_use]
    pub fn get(&self, name: &MountName) -> Option<Arc<LiveMount>> {
        self.mounts.read().expect(UNPOISONED).get(name).cloned()
    }

    /// The log of a mount as the catalog has it, made if need be. One of a mount of that name which was deleted ends.
    #[must_use]
    pub fn open(&self, name: &MountName, catalog: &Catalog) -> Arc<LiveMount> {
        let created = catalog.created(name);
        // One that is newer than the caller's catalog is right.
        let fits = |live: &Arc<LiveMount>| live.created() >= created;
        if let Some(live) = self.get(name).filter(fits) {
            return live;
        }
        let mut mounts = self.mounts.write().expect(UNPOISONED);
        if let Some(live) = mounts.get(name).cloned().filter(fits) {
            return live;
        }
        let live = Arc::new(LiveMount::new(name.clone(), created, self.clock.clone()));
        let former = mounts.insert(name.clone(), live.clone());
        self.changed.send_replace(());
        drop(mounts);
        if let Some(former) = former {
            former.end();
            self.tell_sealed();
        }
        live
    }

    /// A listener's place at a mount; who copies logs is told at once.
    #[must_use]
    pub fn listen(&self, name: &MountName, catalog: &Catalog) -> Listening {
        let live = self.open(name, catalog);
        let listening = live.listen();
        if live.listeners() == 1 {
            self.changed.send_replace(());
        }
        listening
    }

    /// All of them.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<LiveMount>> {
        self.mounts.read().expect(UNPOISONED).values().cloned().collect()
    }

    /// Notifies when a log is added or removed, or gets its first listener.
    #[must_use]
    pub fn watch_logs(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// The mounts whose logs go on here, by a source or as copies: not those of which only a piece is left.
    #[must_use]
    pub fn watch_kept_up(&self) -> watch::Receiver<BTreeSet<MountName>> {
        self.kept_up.subscribe()
    }

    /// Takes in whose logs go on here; from who copies them.
    pub fn set_kept_up(&self, mounts: BTreeSet<MountName>) {
        self.kept_up.send_if_modified(|known| {
            let differs = *known != mounts;
            if differs {
                *known = mounts;
            }
            differs
        });
    }

    /// Takes in how many hear each mount beside this node's own listeners, by way of what is fed from its logs.
    pub fn set_heard_beside(&self, mounts: BTreeMap<MountName, u32>) {
        let known = std::mem::replace(&mut *self.heard_beside.write().expect(UNPOISONED), mounts.clone());
        if !known.keys().eq(mounts.keys()) {
            self.changed.send_replace(());
        }
    }

    /// How many hear a mount beside this node's own listeners.
    #[must_use]
    pub fn heard_beside(&self, name: &MountName) -> u32 {
        self.heard_beside.read().expect(UNPOISONED).get(name).copied().unwrap_or(0)
    }

    /// Whether somebody hears a mount here, or waits for it.
    #[must_use]
    pub fn is_heard(&self, name: &MountName) -> bool {
        let has_listener = self.get(name).is_some_and(|live| live.listeners() > 0);
        has_listener || self.heard_beside(name) > 0
    }

    /// Mounts with listeners here.
    #[must_use]
    pub fn with_listeners(&self) -> BTreeSet<MountName> {
        let mut heard: BTreeSet<_> = self.heard_beside.read().expect(UNPOISONED).keys().cloned().collect();
        heard.extend(self.all().iter().filter(|live| live.listeners() > 0).map(|live| live.name().clone()));
        heard
    }

    /// Forgets a log that cannot be continued, and disconnects its listeners.
    pub fn discard(&self, live: &Arc<LiveMount>) {
        live.end();
        self.remove(live);
        self.tell_sealed();
    }

    /// What this node reports of its logs.
    #[must_use]
    pub fn loads(&self) -> BTreeMap<MountName, MountLoad> {
        let load = |live: &Arc<LiveMount>| {
            let mut load = live.load();
            load.listeners = load.listeners.saturating_add(self.heard_beside(live.name()));
            (live.name().clone(), load)
        };
        self.all().iter().map(load).collect()
    }

    /// Forgets a log, unless another has taken its place.
    pub fn remove(&self, live: &Arc<LiveMount>) {
        let mut mounts = self.mounts.write().expect(UNPOISONED);
        if mounts.get(live.name()).is_some_and(|known| Arc::ptr_eq(known, live)) {
            mounts.remove(live.name());
        }
        self.changed.send_replace(());
    }

    /// Forgets a log that nobody has but the caller. A source or listener that found it a moment ago and is not counted
    /// yet would be on air where nobody hears it.
    pub fn remove_unused(&self, live: &Arc<LiveMount>) -> bool {
        let mut mounts = self.mounts.write().expect(UNPOISONED);
        // This map's and the caller's; nobody gets another while the map is locked.
        let unused = Arc::strong_count(live) <= 2;
        if unused {
            mounts.remove(live.name());
            self.changed.send_replace(());
        }
        unused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_somebody_has_just_found_is_not_forgotten() {
        let on_air = OnAir::default();
        let name = MountName::parse("/live").unwrap();
        let catalog = Catalog::default();
        let (found, turned) = (on_air.open(&name, &catalog), on_air.open(&name, &catalog));
        assert!(!on_air.remove_unused(&turned));
        drop(found);
        assert!(on_air.remove_unused(&turned) && on_air.get(&name).is_none());
    }

    #[test]
    fn a_mount_that_was_made_anew_has_a_log_of_its_own() {
        let (on_air, name) = (OnAir::default(), MountName::parse("/live").unwrap());
        let catalog = |created| Catalog {
            created: autoradio_machine::SharedMap::unit(name.clone(), created),
            ..Catalog::default()
        };
        let former = on_air.open(&name, &catalog(3));
        let present = on_air.open(&name, &catalog(9));
        assert!(!Arc::ptr_eq(&former, &present));
        assert!(Arc::ptr_eq(&present, &on_air.open(&name, &catalog(9))));
        assert!(Arc::ptr_eq(&present, &on_air.open(&name, &catalog(3))), "from who has not heard yet");
        on_air.remove(&former);
        assert!(on_air.get(&name).is_some());
    }

    /// All other tests count on it, and `scripts/test` has it by a flag of its own.
    #[test]
    #[cfg_attr(not(any(debug_assertions, tokio_unstable)), ignore = "a release does not look")]
    #[should_panic(expected = "cycle")]
    fn locks_that_are_taken_in_two_orders_are_seen() {
        let (one, other) = (RwLock::new(()), RwLock::new(()));
        drop((one.write(), other.write()));
        drop((other.write(), one.write()));
    }
}
