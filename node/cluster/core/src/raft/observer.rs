//! Reacts to applied log entries: publishes the new catalog and passes events on to watchers.

use std::sync::Arc;

use autoradio_machine::{Event, LogIndex, Machine};
use autoradio_store::Observer;

use super::ClaimTable;

/// Receives every applied batch of entries. The etcd API's watch hub implements it. Implementations must not block.
pub trait AppliedSink: Send + Sync + 'static {
    /// Called with the events of the entries up to `index`, in order.
    fn applied(&self, machine: &Machine, index: LogIndex, events: &[Event]);
    /// Called after a snapshot has replaced the whole state.
    fn restored(&self, machine: &Machine, index: LogIndex);
}

/// Publishes each new catalog and notifies the sinks.
pub struct CatalogObserver {
    claims: ClaimTable,
    sinks: Vec<Arc<dyn AppliedSink>>,
}

impl CatalogObserver {
    /// Creates an observer that passes applied changes first to `claims`, and then to each of `sinks` in order.
    #[must_use]
    pub fn new(claims: ClaimTable, sinks: Vec<Arc<dyn AppliedSink>>) -> Arc<Self> {
        Arc::new(Self { claims, sinks })
    }

    /// Publishes the current catalog of `machine`.
    pub fn publish(&self, machine: &Machine) {
        self.claims.set_stored(machine.catalog());
    }
}

impl Observer for CatalogObserver {
    fn applied(&self, machine: &Machine, index: LogIndex, events: &[Event]) {
        if !events.is_empty() {
            self.publish(machine);
        }
        for sink in &self.sinks {
            sink.applied(machine, index, events);
        }
    }

    fn restored(&self, machine: &Machine, index: LogIndex) {
        self.publish(machine);
        for sink in &self.sinks {
            sink.restored(machine, index);
        }
    }
}
