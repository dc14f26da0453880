//! Copies records between nodes, and to and from a backup.

pub(crate) mod backup;
mod fetch;
mod import;
mod replicator;
mod restore;
mod rpc;
pub(crate) mod serve;

pub(crate) use self::{
    fetch::{Fetcher, Scope},
    import::import_backups,
    replicator::{replicate, update_role},
};
