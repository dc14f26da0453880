//! Starts and stops a node. A node is a plain value, so the demo and the tests run several in one process.

mod bootstrap_record;
mod client_port;
mod cluster_tls;
mod copied_folder_mark;
mod core_tasks;
mod data_dir_lock;
mod data_owner;
mod error;
mod fd_store;
mod handle;
pub(crate) mod identity;
mod join_progress;
mod join_request;
mod node;
mod old_peers;
mod ports;
mod ready;
mod recover;
mod recovery_handle;
mod removed;
mod setup;
pub(crate) mod socket;
mod start_wait;
mod startup;
mod wrong_cluster;

pub use bootstrap_record::{Bootstrap, FirstMember};
pub use error::StartError;
pub use handle::{Daemon, SetupError};
pub use node::{Node, Start};
