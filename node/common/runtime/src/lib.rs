//! Process-level support for all parts of a node: background tasks, connection limits, descriptors and retries.
//!
//! Start with [`supervisor::Supervisor`], which restarts failed tasks, and [`connection_limits::ConnectionLimiter`],
//! which bounds the connections on a port. [`open_files::ConnectionLimits`] derives those bounds from the open-file
//! limit.

pub mod accept_errors;
pub mod accounts;
pub mod address;
pub mod aligned;
pub mod atomic_file;
pub mod backoff;
pub mod child;
pub mod connection_limits;
pub mod date;
pub mod duration_metric;
pub mod environment;
pub mod fd_bundle;
pub mod hardware;
pub mod inherited;
pub mod input;
pub mod memory_file;
pub mod object_folder;
pub mod open_files;
pub mod pace;
pub mod port_owner;
pub mod port_service;
pub mod problems;
pub mod quiet_socket;
pub mod request_work;
pub mod response_guard;
pub mod socket_owner;
pub mod socket_unit;
pub mod supervisor;
pub mod tcp_info;
pub mod uptime;
pub mod watched;
