//! Queries that combine the tables with the merge rules. Each expects to run inside one transaction.

pub(crate) mod export;
pub(crate) mod plays;
pub(crate) mod reports;
pub(crate) mod rollup;
pub(crate) mod stats;
