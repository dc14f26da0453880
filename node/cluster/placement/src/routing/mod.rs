//! The nodes, names and ports to which clients are sent, and the addresses to which relays may connect.

pub mod balance;
pub mod extra_ports;
pub mod relay_address;
pub mod shoutcast_mounts;
pub mod zone;
