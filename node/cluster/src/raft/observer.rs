//! What follows from applied entries: a new catalog for the view, and (with the etcd API) watch events.

use std::sync::Arc;

use autoradio_machine::{Event, LogIndex, Machine};
use autoradio_store::Observer;

use super::ClaimTable;

/// Is told of every applied batch besides the catalog. The place of the etcd API's watch hub. Must not block.
pub trait AppliedSink: Send + Sync + 'static {
    /// Events of entries up to `index`, in order.
    fn applied(&self, machine: &Machine, index: LogIndex, events: &[Event]);
    /// The state was replaced whole.
    fn restored(&self, machine: &Machine, index: LogIndex);
}

/// Publishes each new catalog, and passes on to the sinks.
pub struct CatalogObserver {
    claims: ClaimTable,
    sinks: Vec<Arc<dyn AppliedSink>>,
}

impl CatalogObserver {
    /// An observer that feeds `claims`, and then `sinks` in order.
    #[must_use]
    pub fn new(claims: ClaimTable, sinks: Vec<Arc<dyn AppliedSink>>) -> Arc<Self> {
        Arc::new(Self { claims, sinks })
    }

    /// Publishes the catalog as `machine` has it now.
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
