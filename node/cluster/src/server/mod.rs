//! The services that other nodes call on the peer port.

mod accept;
mod calls;
mod fabric_service;
mod inspector;
mod listen;
mod service;

pub use fabric_service::{BatchStream, ReplicationService};
pub use inspector::{Announcements, Inspector};
pub use listen::{bind, serve};
