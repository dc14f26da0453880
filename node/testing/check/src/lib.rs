//! Consistency checkers for the histories that the simulation and the chaos tests record.
//!
//! Start with [`Op`], one client request with its response, and [`Violation`], which lists everything that the checkers
//! detect. [`linearizable`] is the main checker.
//!
//! The crate does no IO. Each checker has tests that feed it faulty histories. All checkers follow three rules:
//! - An operation with an unknown outcome may or may not have been applied.
//! - A checker that runs out of steps reports that, and does not pass the history.
//! - A refused operation must not have been applied.

mod bits;
mod finals;
mod history;
mod linear;
mod list;
mod locks;
mod outage;
mod resolve;
mod revisions;
mod violation;
mod watch;

pub use finals::{FinalState, check_final_states};
pub use history::{Action, Key, Op, Outcome, Revision, TimeUs, Value};
pub use linear::{Verdict, linearizable};
pub use locks::{LockHold, check_locks};
pub use outage::longest_outage_us;
pub use revisions::check_revisions;
pub use violation::Violation;
pub use watch::{Change, WatchHistory, check_watches};
