//! Publishes the state to readers as cheap immutable copies, so that readers and the writer never block each other.

use std::sync::Arc;

use arc_swap::ArcSwap;
use autoradio_machine::Machine;

/// The state after the last fully applied batch. Clones share the same value.
#[derive(Clone)]
pub(crate) struct SharedMachine(Arc<ArcSwap<Machine>>);

impl SharedMachine {
    pub(crate) fn new(machine: Machine) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(machine)))
    }

    /// Returns an immutable snapshot of the current state.
    pub(crate) fn current(&self) -> Arc<Machine> {
        self.0.load_full()
    }

    /// Calls `f` with the current state.
    pub(crate) fn with<R>(&self, f: impl FnOnce(&Machine) -> R) -> R {
        f(&self.0.load())
    }

    /// Publishes a new state. Returns the previous one, because dropping a large state is slow and the caller may want
    /// to do that elsewhere.
    pub(crate) fn publish(&self, machine: Machine) -> Arc<Machine> {
        self.0.swap(Arc::new(machine))
    }
}
