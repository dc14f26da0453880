//! Concurrency tests for the store's write path. Start with [`scenarios`].
//!
//! The modules of `raft-store/src` are compiled here against the locks, channels and threads of shuttle, which controls
//! the scheduling. Each scenario runs in many interleavings. On a deadlock or a failed assertion, shuttle prints the
//! schedule so that it can be replayed.
//!
//! The modules are included by path. This crate supplies replacements for their dependencies: `crate::threads`, the
//! database and the journal. It also aliases itself as `tokio` and `autoradio_runtime`.
#![allow(dead_code, unreachable_pub, reason = "the included modules belong to another crate")]

extern crate self as autoradio_runtime;
extern crate self as tokio;
extern crate tokio as real_tokio;

#[path = "../../src/applied.rs"]
mod applied;
#[path = "../../src/barrier.rs"]
mod barrier;
#[path = "../../src/checkpoint.rs"]
mod checkpoint;
#[path = "../../src/disk.rs"]
mod disk;
#[path = "../../src/error.rs"]
mod error;
#[path = "../../src/flusher.rs"]
mod flusher;
#[path = "../../src/memtable.rs"]
mod memtable;
#[path = "../../src/panics.rs"]
mod panics;
#[path = "../../src/proposals.rs"]
mod proposals;
// rustfmt would look for this module's `tests` submodule in the wrong directory.
#[rustfmt::skip]
#[path = "../../src/journal_over_sled.rs"]
mod journal_over_sled;
#[path = "../../src/critical_tasks.rs"]
mod critical_tasks;
#[path = "../../src/unsynced_appends.rs"]
mod unsynced_appends;
#[path = "../../../node/common/runtime/src/watched.rs"]
pub mod watched;

mod database;
mod journal;
mod planted_deadlock;
pub mod scenarios;
mod simulated_disk;
pub mod sync;
pub mod task;
mod threads;
pub mod time;

use error::{ConsensusError, StoreError};
pub use task::spawn;

/// Replaces the store's mapping of IO errors to `StoreError`.
mod sled_folder {
    use std::{io, path::Path};

    pub(crate) fn to_store_error(dir: &Path, source: io::Error) -> crate::StoreError {
        crate::StoreError::Io { what: format!("opening {}", dir.display()), source }
    }
}

/// The part of the store's `types` module that does not depend on openraft.
mod types {
    use autoradio_machine::{Refusal, Response, Revision};

    #[derive(Clone, Debug)]
    pub(crate) struct Outcome {
        pub(crate) revision: Revision,
        pub(crate) result: Result<Response, Refusal>,
    }
}
