//! The sound: from sources to the mount logs, from node to node, and to listeners.
//!
//! From the bottom: `onair` (the mount logs of this node), `fabric` (logs of other nodes, copied), `origin` (who feeds a log, under
//! a claim), `hls` (segments, and who fetches them), `front` (sources and listeners over HTTP), `fallback` (what is heard without a source), `relay` (mounts that are
//! fetched from another station), `child` (programs that the node runs), `transcode` (mounts that liquidsoap makes of others), `icecast`
//! (the local Icecast) and `tap` (a mount log as it is fed it).

mod audio_connections;
mod bandwidth;
mod child;
mod chunk_clock;
mod context;
mod duration_metric;
mod fabric;
mod fallback;
mod front;
pub mod handover;
mod hls;
mod hls_listeners;
mod hooks;
mod https_ports;
mod icecast;
mod icecast_state;
mod icecast_tap;
mod isolation_monitor;
mod metrics;
mod mount_index;
pub mod onair;
mod origin;
mod problems;
mod relay;
mod report;
mod show_keeper;
mod startup;
mod transcode;
mod transcoders;

pub use bandwidth::Bandwidth;
pub use context::{Config, Context, ProgramMode};
pub use duration_metric::{Samples, Timer};
pub use fabric::Fabric;
pub use fallback::RenditionFormats;
pub use hls_listeners::HlsListeners;
pub use https_ports::HttpsPorts;
pub use icecast::{IcecastError, icecast_version};
pub use icecast_state::{SharedState, State};
pub use metrics::Metrics;
pub use report::{Announced, Events, Reporter};
pub use startup::start;
pub use transcoders::Transcoders;
