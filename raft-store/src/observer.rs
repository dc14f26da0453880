//! The callback interface for applied entries.

use autoradio_machine::{Event, LogIndex, Machine};

/// Receives every applied entry, in order. It runs on the task that applies entries, so it must be quick and must not
/// block.
pub trait Observer: Send + Sync + 'static {
    /// Called after a batch of entries up to `index` was applied. `events` are in log order.
    fn applied(&self, machine: &Machine, index: LogIndex, events: &[Event]);
    /// Called after a snapshot replaced the whole state. Anything derived from the earlier state is invalid.
    fn restored(&self, machine: &Machine, index: LogIndex);
}
