//! Tests only: the shared state that all writes pass, as it is in `raft-store/src`, on locks, channels and threads that a
//! scheduler steers (shuttle). Each scenario runs in thousands of orders; one in which everybody waits for somebody, or in
//! which somebody is told what is not so, is a failure, and is printed so that it can be run again.
//!
//! The files are taken in by their paths. What they name is found here: `crate::threads`, the database and the journal, and
//! under the names of `tokio` and `autoradio_watched` this crate itself.
#![allow(dead_code, unreachable_pub, reason = "what is taken in is made for another crate")]

extern crate self as autoradio_watched;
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
// Its tests are looked for elsewhere.
#[rustfmt::skip]
#[path = "../../src/journal_over_sled.rs"]
mod journal_over_sled;
#[path = "../../src/critical_tasks.rs"]
mod critical_tasks;
#[path = "../../src/unsynced_appends.rs"]
mod unsynced_appends;
#[path = "../../watched/src/lib.rs"]
mod watched;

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
pub use watched::{News, Watched};

/// What the log says of a folder that cannot be used.
mod sled_folder {
    use std::{io, path::Path};

    pub(crate) fn fault(dir: &Path, source: io::Error) -> crate::StoreError {
        crate::StoreError::Io { what: format!("opening {}", dir.display()), source }
    }
}

/// As in the store, without what openraft needs of it.
mod types {
    use autoradio_machine::{Refusal, Response, Revision};

    #[derive(Clone, Debug)]
    pub(crate) struct Outcome {
        pub(crate) revision: Revision,
        pub(crate) result: Result<Response, Refusal>,
    }
}
