//! Connections to the other nodes ([`Peers`]), their wire formats, and the table of load reports ([`Loads`]).

mod addresses;
mod call_stream;
pub(crate) mod connect;
mod copy_detection;
pub(crate) mod envelope;
pub(crate) mod link_meter;
mod loads;
pub(crate) mod monitor;
mod name_resolution;
mod own_load;
mod pool;
mod reachability;
pub(crate) mod socket;
pub(crate) mod stream;
mod urgent;
pub mod wire;

pub use addresses::MemberEntry;
pub use connect::{MESSAGE_MAX_BYTES, PeerUrl, endpoint};
pub use envelope::{CLUSTER_ID_MISMATCH, CallFrom, Envelope};
pub use loads::Loads;
pub use own_load::OwnLoad;
pub use pool::{Client, Lane, PeerError, Peers};
pub use reachability::Reachability;
pub use stream::{Caller, TlsCaller};
pub use urgent::ControlClient;
