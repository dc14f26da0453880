//! The delta encoding of load reports, and those parts of a report that no other folder owns.

pub mod history;
pub mod ledger;
pub mod listener_keys;
pub mod load_change;
pub mod silence;
pub mod song;
