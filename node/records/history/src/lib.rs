//! Stores the listener history on each node, copies it between nodes, and runs queries for the whole cluster.
//!
//! Read [`History`] first: the daemon starts it, and the admin API queries it. `autoradio-events` supplies the
//! observations, and `autoradio-history-db` is the SQLite store. `docs/architecture/history.md` explains the design.
//!
//! The modules, lowest layer first:
//! - `rules`: which nodes are replicas, which records are missing, and which days need an export.
//! - `storage`: the threads that use SQLite.
//! - `copy`: fetching records from other nodes and serving them; backups and restores.
//! - `query`: running a query on the best copy.
//! - `export`: the daily export to the archive.
//! - `dataset` and `gaps`: the hand-over, and the losses that results must name.

mod context;
mod copy;
mod dataset;
mod erasure;
mod error;
mod export;
mod gaps;
mod handle;
mod metrics;
mod query;
mod rules;
mod storage;

pub use autoradio_proto::peer::{SourceSession, SourceSessionsReply as SourceSessions};

pub use self::{
    context::Context,
    erasure::erase_sessions_before,
    handle::{History, Replies},
    metrics::Metrics,
};
