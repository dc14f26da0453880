//! The console's way to the tasks that radioctl does at the admin socket: adding and removing nodes, and backups. Also
//! the DNS records that the domain needs.
//!
//! These are methods of [`crate::AdminService`] and not RPCs, so the client port does not offer them.

mod backups;
pub(crate) mod domain;
mod nodes;

pub use domain::{DomainCheck, ParentRecord};
pub use nodes::{JoinCommand, Removal, run_removals};
