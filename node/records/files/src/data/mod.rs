//! The rules that all data outside Raft shares: nothing is given up or deleted by accident, and every gap is named.

mod dataset;
mod guard;
mod keys;
pub mod operations;
mod removal;

pub use dataset::{Dataset, HAND_OVER_STALL, Loss, Progress, TransferScope, Transferred};
pub use guard::{DeletionGuard, GuardedTime, LEDGER_FILE};
pub use keys::{BackupPlaces, Gap, LastBackup, leaving_nodes};
pub use removal::Data;
