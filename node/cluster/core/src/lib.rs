//! Connects a node to its cluster: consensus, membership, certificates and RPCs between nodes.
//!
//! Read [`raft::RaftHandle`] first: it reads and changes the replicated state. [`peer::Peers`] holds the connections to
//! the other nodes, and [`view::ViewHandle`] gives the current view of the cluster.
//!
//! The modules, lowest layer first:
//! - `tls` and `trust`: certificates and keys.
//! - `peer`: connections to other nodes.
//! - `raft`: the replicated state.
//! - `view`: members, loads and leadership in one snapshot.
//! - `membership`: joining, load reports and removal.
//! - `server`: the services that other nodes call.

pub mod caller;
pub mod membership;
pub mod password;
pub mod peer;
pub mod raft;
pub mod server;
pub mod tls;
pub mod trust;
pub mod view;
pub mod write_coalescing;

pub use write_coalescing::CoalescingStream;
