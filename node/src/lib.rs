//! The `autoradio-node` daemon. It reads the configuration, wires the other crates into a node, and serves the
//! metrics. See `docs/architecture.md`.
//!
//! Start with [`config::Config`], [`daemon::Node`] and [`context::Context`]. A node is a plain value, so the demo and
//! the tests run several in one process.

mod allocator;
pub mod config;
pub mod context;
pub mod daemon;
mod demo;
mod entry;
mod generate;
mod inspect;
pub mod log;
pub mod metrics;
mod next_steps;
pub mod priority;
pub mod process;
mod progress;
mod rate;
mod records;
mod restart;
mod restart_turn;
mod service;
pub mod status;

pub use entry::main;
