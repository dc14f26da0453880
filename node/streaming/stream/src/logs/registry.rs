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
    live::{ListenerHandle, LiveMount},
};
use crate::audio_connections::AudioConnections;

const UNPOISONED: &str = "the mount registry lock is not poisoned";

/// All mount logs of this node, by mount. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct MountLogs {
    mounts: Arc<RwLock<BTreeMap<MountName, Arc<LiveMount>>>>,
    changed: watch::Sender<()>,
    maintained: watch::Sender<BTreeSet<MountName>>,
    indirect_listeners: Arc<RwLock<BTreeMap<MountName, u32>>>,
    recorded: Arc<RwLock<BTreeSet<MountName>>>,
    sealed: watch::Sender<()>,
    clock: AwakeClock,
    audience: Audience,
    shows: Shows,
    isolation: Isolation,
    replication: ReplicationState,
    connections: AudioConnections,
}

impl MountLogs {
    /// The clock that measures how long sources and mounts have been idle.
    #[must_use]
    pub fn clock(&self) -> &AwakeClock {
        &self.clock
    }

    /// The registry of this node's listeners.
    pub fn audience(&self) -> &Audience {
        &self.audience
    }

    /// Returns a receiver that is notified when a mount ends, or when a mount with listeners completes (seals) a chunk
    /// of audio. Chunks are sealed once per write interval, even without new frames.
    pub fn watch_sealed(&self) -> watch::Receiver<()> {
        self.sealed.subscribe()
    }

    /// Wakes the receivers of [`Self::watch_sealed`].
    pub(crate) fn notify_sealed(&self) {
        self.sealed.send_replace(());
    }

    /// Information about each mount's most recent source.
    #[must_use]
    pub fn shows(&self) -> &Shows {
        &self.shows
    }

    /// Whether this node is isolated, and which of its mounts are receiving no audio.
    #[must_use]
    pub fn isolation(&self) -> &Isolation {
        &self.isolation
    }

    /// How far this node's replicas lag behind.
    #[must_use]
    pub fn replication(&self) -> &ReplicationState {
        &self.replication
    }

    /// The connections on which this node receives audio from other nodes.
    pub fn connections(&self) -> &AudioConnections {
        &self.connections
    }

    /// A mount's log, if this node has one.
    #[must_use]
    pub fn get(&self, name: &MountName) -> Option<Arc<LiveMount>> {
        self.mounts.read().expect(UNPOISONED).get(name).cloned()
    }

    /// Returns the log of a mount in the catalog, creating it if needed. Ends the log of a deleted mount with the same
    /// name.
    #[must_use]
    pub fn open(&self, name: &MountName, catalog: &Catalog) -> Arc<LiveMount> {
        let created = catalog.created(name);
        // If the log is newer than the caller's catalog, the catalog is stale and the log stays.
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
            self.notify_sealed();
        }
        live
    }

    /// Adds a listener to a mount. The first listener wakes the replication reconciler.
    #[must_use]
    pub fn listen(&self, name: &MountName, catalog: &Catalog) -> ListenerHandle {
        let live = self.open(name, catalog);
        let listening = live.listen();
        if live.feeds().listeners() == 1 {
            self.changed.send_replace(());
        }
        listening
    }

    /// A snapshot of all logs.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<LiveMount>> {
        self.mounts.read().expect(UNPOISONED).values().cloned().collect()
    }

    /// Notifies when a log is added or removed, or gets its first listener.
    #[must_use]
    pub fn watch_logs(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Watches the set of mounts whose logs are kept current here, by a source or by replication. Leftover logs are
    /// excluded.
    #[must_use]
    pub fn watch_maintained(&self) -> watch::Receiver<BTreeSet<MountName>> {
        self.maintained.subscribe()
    }

    /// Sets the mounts whose logs are kept current here. Called by the replication reconciler.
    pub fn set_maintained(&self, mounts: BTreeSet<MountName>) {
        self.maintained.send_if_modified(|known| std::mem::replace(known, mounts) != *known);
    }

    /// Sets each mount's number of indirect listeners: those served by something that this node feeds, such as the
    /// local Icecast.
    pub fn set_indirect_listeners(&self, mounts: BTreeMap<MountName, u32>) {
        let known = std::mem::replace(&mut *self.indirect_listeners.write().expect(UNPOISONED), mounts.clone());
        if !known.keys().eq(mounts.keys()) {
            self.changed.send_replace(());
        }
    }

    /// The number of a mount's indirect listeners. See [`Self::set_indirect_listeners`].
    #[must_use]
    pub fn indirect_listeners(&self, name: &MountName) -> u32 {
        self.indirect_listeners.read().expect(UNPOISONED).get(name).copied().unwrap_or(0)
    }

    /// Whether the mount has direct or indirect listeners on this node, including those that wait for audio.
    #[must_use]
    pub fn has_listeners(&self, name: &MountName) -> bool {
        let has_listener = self.get(name).is_some_and(|live| live.feeds().listeners() > 0);
        has_listener || self.indirect_listeners(name) > 0
    }

    /// The mounts that have direct or indirect listeners on this node.
    #[must_use]
    pub fn with_listeners(&self) -> BTreeSet<MountName> {
        let mut names: BTreeSet<_> = self.indirect_listeners.read().expect(UNPOISONED).keys().cloned().collect();
        names.extend(self.all().iter().filter(|live| live.feeds().listeners() > 0).map(|live| live.name().clone()));
        names
    }

    /// Sets the mounts that this node records. The node copies their logs even without listeners.
    pub fn set_recorded(&self, mounts: &BTreeSet<MountName>) {
        if *self.recorded.read().expect(UNPOISONED) != *mounts {
            self.recorded.write().expect(UNPOISONED).clone_from(mounts);
            self.changed.send_replace(());
        }
    }

    /// The mounts that this node records.
    #[must_use]
    pub fn recorded(&self) -> BTreeSet<MountName> {
        self.recorded.read().expect(UNPOISONED).clone()
    }

    /// Removes a log that cannot be continued, and disconnects its listeners.
    pub fn discard(&self, live: &Arc<LiveMount>) {
        live.end();
        self.remove(live);
        self.notify_sealed();
    }

    /// The mount entries of this node's load report.
    #[must_use]
    pub fn loads(&self) -> BTreeMap<MountName, MountLoad> {
        let load = |live: &Arc<LiveMount>| {
            let mut load = live.load();
            load.listeners = load.listeners.saturating_add(self.indirect_listeners(live.name()));
            (live.name().clone(), load)
        };
        self.all().iter().map(load).collect()
    }

    /// Removes a log, unless another log has replaced it.
    fn remove(&self, live: &Arc<LiveMount>) {
        let mut mounts = self.mounts.write().expect(UNPOISONED);
        if mounts.get(live.name()).is_some_and(|known| Arc::ptr_eq(known, live)) {
            mounts.remove(live.name());
        }
        self.changed.send_replace(());
    }

    /// Removes a log only if the caller holds the last reference to it, and returns whether the log was removed. The
    /// check protects a source or listener that has just looked up the log but is not counted yet.
    pub fn remove_unused(&self, live: &Arc<LiveMount>) -> bool {
        let mut mounts = self.mounts.write().expect(UNPOISONED);
        // The map holds one reference and the caller holds another. No new reference can be taken while the map is
        // locked.
        let unused = Arc::strong_count(live) <= 2 && mounts.get(live.name()).is_some_and(|it| Arc::ptr_eq(it, live));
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
    fn replaced_log_does_not_remove_its_successor() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live").unwrap());
        let old = logs.open(&name, &Catalog::default());
        logs.remove(&old);
        let _new = logs.open(&name, &Catalog::default());
        assert!(!logs.remove_unused(&old) && logs.get(&name).is_some());
    }

    #[test]
    fn referenced_log_is_not_removed() {
        let logs = MountLogs::default();
        let name = MountName::parse("/live").unwrap();
        let catalog = Catalog::default();
        let (found, unused) = (logs.open(&name, &catalog), logs.open(&name, &catalog));
        assert!(!logs.remove_unused(&unused));
        drop(found);
        assert!(logs.remove_unused(&unused) && logs.get(&name).is_none());
    }

    #[test]
    fn recreated_mount_gets_a_new_log() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live").unwrap());
        let catalog = |created| Catalog {
            created: autoradio_machine::SharedMap::unit(name.clone(), created),
            ..Catalog::default()
        };
        let former = logs.open(&name, &catalog(3));
        let present = logs.open(&name, &catalog(9));
        assert!(!Arc::ptr_eq(&former, &present));
        assert!(Arc::ptr_eq(&present, &logs.open(&name, &catalog(9))));
        assert!(Arc::ptr_eq(&present, &logs.open(&name, &catalog(3))), "a stale catalog does not replace the log");
        logs.remove(&former);
        assert!(logs.get(&name).is_some());
    }

    /// All other tests rely on lock-order checking.
    #[test]
    #[cfg_attr(not(debug_assertions), ignore = "release builds do not check lock order")]
    #[should_panic(expected = "cycle")]
    fn lock_order_inversion_is_detected() {
        let (one, other) = (RwLock::new(()), RwLock::new(()));
        drop((one.write(), other.write()));
        drop((other.write(), one.write()));
    }
}
