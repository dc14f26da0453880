//! Copies records between nodes, and from a backup.

mod fetch;
mod import;
mod replicator;
mod rpc;
pub(crate) mod serve;

pub(crate) use self::{
    fetch::{Fetcher, Scope},
    import::import_backups,
    replicator::{replicate, update_role},
};
