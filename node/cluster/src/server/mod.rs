//! What other nodes are answered on the port for peers.

mod accept;
mod calls;
mod fabric_service;
mod inspector;
mod listen;
mod service;

pub use fabric_service::{BatchStream, FabricService};
pub use inspector::{Announcements, Inspector};
pub use listen::{bind, serve};
