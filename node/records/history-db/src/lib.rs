//! The SQLite store for listener history, with its queries and reports.
//!
//! A [`Store`] writes this node's [`Record`]s and applies the [`Batch`]es of other nodes. A [`Reader`] runs queries
//! and produces batches. Both block on the disk, so the caller runs them on threads of their own.
//! `docs/architecture/history-database.md` describes the design.

mod day_log;
mod encoding;
mod erasure;
mod error;
mod queries;
mod query;
mod reader;
mod record;
mod restore;
mod rules;
mod store;
mod tables;
#[cfg(test)]
mod tests;
mod upkeep;

pub use day_log::*;
pub use encoding::is_intact;
pub use error::{Error, Result};
pub use query::*;
pub use reader::{Interrupter, Reader};
pub use record::*;
pub use rules::calendar::{day_range, month_range};
pub use store::{Store, set_aside};
pub use upkeep::MIN_PLAY_RETENTION_MS;
