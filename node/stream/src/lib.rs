//! The audio path inside the cluster: mount logs, the origin that writes one, its playout clock, and replication.
//!
//! The HTTP server, the node's own sources and the local Icecast all meet in this crate's logs. Start with
//! [`logs::LiveMount`], which holds a mount's audio, and [`ingest::Ingest`], through which every source protocol
//! publishes. [`origin::Claims`] and [`origin::Pump`] do the work behind it.

mod audio_connections;
mod chunk_clock;
mod context;
pub mod ingest;
mod isolation_monitor;
pub mod logs;
mod metrics;
pub mod mount_index;
mod mount_lookup;
pub mod origin;
pub mod problems;
mod replication;
mod show_tracker;

pub use context::Context;
pub use metrics::Metrics;
pub use replication::Fabric;

/// Starts this crate's background tasks. They run until the node stops.
pub fn start(ctx: &Context) {
    ctx.lasting.keep("chunk clock", ctx.clone(), |ctx, stop| Box::pin(chunk_clock::keep_time(ctx, stop)));
    ctx.lasting.keep("show tracker", ctx.clone(), |ctx, stop| Box::pin(show_tracker::keep(ctx, stop)));
    ctx.lasting.keep("isolation monitor", ctx.clone(), |ctx, stop| Box::pin(isolation_monitor::run(ctx, stop)));
    ctx.lasting.keep("claim sweeper", ctx.clone(), |ctx, _| Box::pin(origin::sweep(ctx.clone())));
    replication::start(ctx);
}
