//! Formats replies as text. Performs no I/O.

mod certificate;
mod cluster_settings;
mod dns;
mod links;
mod members_and_backups;
mod status;
mod token;

pub(crate) use certificate::certificate;
pub(crate) use cluster_settings::{setting, settings};
pub(crate) use dns::{added_dns_record, deleted_dns_records, dns_records};
pub(crate) use members_and_backups::{
    backup_runs, expired, found, left, nodes, recovery, removed, restored, transferred,
};
pub(crate) use status::status;
pub(crate) use token::tokens;
