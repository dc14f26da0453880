//! What every part of a node needs of its process: tasks that last, places at its ports, open files, waits.

pub mod accept_errors;
pub mod backoff;
pub mod connection_limits;
pub mod date;
pub mod fd_bundle;
pub mod hardware;
pub mod inherited;
pub mod input;
pub mod open_files;
pub mod pace;
pub mod port_owner;
pub mod port_service;
pub mod response_guard;
pub mod socket_unit;
pub mod supervisor;
pub mod tcp_info;
pub mod uptime;
