//! The services that other nodes call on the peer port.

mod accept;
mod calls;
mod inspector;
mod listen;
mod records_service;
mod replication_service;
mod service;

pub use inspector::{Announcements, Inspector};
pub use listen::{bind, serve};
pub use records_service::{HistoryReplies, RecordsService};
pub use replication_service::{BatchStream, ReplicationService};
