//! An in-memory FUSE filesystem for storage tests. It tracks which data was fsynced, and can simulate a power failure
//! that loses the rest ([`Loss`]). It also injects IO errors, a full disk, bit rot and slow syncs.
//!
//! Start with [`Disk`], which holds the data and needs no FUSE. [`MountGuard`] mounts a disk on a directory.
//! [`History`] records a disk's operations, and [`History::power_failures`] replays them with a power failure at any
//! point.

mod disk;
mod fuse;
mod history;
mod loss;
mod mounted;
mod state;

pub use disk::{Disk, Faults};
pub use history::{History, PowerFailure};
pub use loss::Loss;
pub use mounted::{MountGuard, fuse_unavailable};
pub use state::State;
