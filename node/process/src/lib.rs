//! What every part of a node needs of its process: tasks that last, places at its ports, open files, waits.

pub mod accept_errors;
pub mod backoff;
pub mod connection_limits;
pub mod date;
pub mod hardware;
pub mod inherited;
pub mod lasting;
pub mod life;
pub mod open_files;
pub mod pace;
pub mod parcel;
pub mod port_owner;
pub mod port_service;
pub mod socket_unit;
pub mod until_sent;
