//! The SQL for each table. SQLite has no unsigned integers, so ids and hashes are stored with their bits unchanged.

pub(crate) mod days;
pub(crate) mod records;
pub(crate) mod scan;
pub(crate) mod schema;
pub(crate) mod writers;
