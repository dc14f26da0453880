//! The daemon: everything that does IO. See `docs/design.md`.
//!
//! A node is a value ([`daemon::Node`]): several run in one process in the demo and in tests.

pub mod admin;
pub mod config;
pub mod context;
pub mod daemon;
pub mod demo;
mod entry;
mod generate;
mod inspect;
pub mod log;
pub mod metrics;
mod notify;
pub mod priority;
pub mod process;
mod progress;
mod rate;
mod restart;
mod service;
pub mod status;
pub mod watchdog;

pub use entry::main;
