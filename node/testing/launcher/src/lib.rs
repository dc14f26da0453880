//! Support for all tests that start nodes: the cluster, free ports, the daemon's options, daemon processes on
//! loopback, and waits for conditions.
//!
//! This crate depends on no other crate of the workspace, so the tests of any crate can use it. A failed expectation
//! panics.

mod cluster;
mod descriptors;
mod node;
mod ports;
mod process;
mod settle;
mod wait;

pub use cluster::{AsyncHosting, Cluster, Hosting, voters_among};
pub use descriptors::{DESCRIPTORS_MAX, PASS_STORED, receive};
pub use node::{LoopbackNode, daemon_options};
pub use ports::{free_addr, free_port_pair};
pub use process::Process;
pub use settle::{DaemonHosting, NodeView, Settled};
pub use wait::{TIMEOUT, eventually_within, wait_until};
