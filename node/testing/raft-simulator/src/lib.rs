//! Simulates a cluster in one thread under virtual time. The real consensus and state machine run over a network and
//! disks with seeded faults. Start at [`simulate`], which runs a [`Scenario`] and returns a [`Report`].
//!
//! The same seed gives exactly the same run if tokio's RNG is seeded too. That needs `--cfg tokio_unstable`, which
//! `scripts/simulate` sets.
//!
//! Each node has its own runtime, whose clock only advances while the simulation drives it. A paused node is not
//! driven, and its clock jumps when it resumes, as after SIGSTOP. Killing a node drops its runtime; its disk keeps the
//! synced data.
//!
//! The crate `autoradio-audio-simulator` runs the whole daemon, and checks what listeners hear.

mod alone;
mod client;
mod disk;
mod findings;
mod holder;
mod leases;
mod member;
mod nemesis;
mod net;
mod node;
mod observer;
mod panics;
mod probe;
mod reconciler;
mod rng;
mod scenario;
mod server;
mod trace;
mod wire;
mod world;

pub use findings::Report;
pub use scenario::{Events, Planted, Scenario, SingleFault};
pub use world::simulate;
