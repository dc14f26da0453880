//! Queries that combine the tables with the merge rules. Each expects to run inside one transaction.

pub(crate) mod as_run;
mod audiences;
pub(crate) mod day_log;
pub(crate) mod episodes;
pub(crate) mod export;
mod listening;
mod neighbours;
pub(crate) mod plays;
pub(crate) mod reports;
pub(crate) mod rollup;
pub(crate) mod spots;
pub(crate) mod stats;
