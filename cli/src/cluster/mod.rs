//! The cluster itself: status, nodes, settings, backups, DNS and certificates.

pub(crate) mod cert;
pub(crate) mod dns;
pub(crate) mod drain;
pub(crate) mod full_backup;
mod json;
pub(crate) mod members_and_backups;
pub(crate) mod render;
pub(crate) mod settings;
pub(crate) mod status;
pub(crate) mod trust;
