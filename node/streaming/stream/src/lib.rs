//! The audio path inside the cluster: mount logs, the origin that writes each log, the playout clock, and replication.
//!
//! The HTTP server, the node's own sources and the local Icecast all exchange audio through this crate's logs. Start
//! with [`logs::LiveMount`], which holds a mount's audio, and [`ingest::Ingest`], through which every source protocol
//! publishes. `Ingest` uses [`origin::Claims`] to claim a mount and [`origin::Pump`] to copy the audio into its log.

mod audio_connections;
mod chunk_clock;
mod context;
pub mod convert;
mod gap_filler;
pub mod ingest;
mod isolation_monitor;
mod log_length;
pub mod logs;
mod memory_limit;
mod metrics;
pub mod mount_index;
mod mount_lookup;
pub mod origin;
pub mod rejections;
mod replication;
mod show_tracker;

pub use context::Context;
pub use gap_filler::GapFiller;
pub use memory_limit::shrink_for_handover;
pub use metrics::Metrics;
pub use replication::Replication;
use replication::{reconciler, spare_connections::keep_open};

/// Starts this crate's background tasks. They run until the node stops.
pub fn start(ctx: &Context) {
    ctx.supervisor.supervise("chunk clock", ctx.clone(), |ctx, stop| Box::pin(chunk_clock::run(ctx, stop)));
    ctx.supervisor.supervise("log length", ctx.clone(), |ctx, stop| Box::pin(log_length::run(ctx, stop)));
    ctx.supervisor.supervise("show tracker", ctx.clone(), |ctx, stop| Box::pin(show_tracker::run(ctx, stop)));
    ctx.supervisor.supervise("isolation monitor", ctx.clone(), |ctx, stop| Box::pin(isolation_monitor::run(ctx, stop)));
    ctx.supervisor.supervise("claim sweeper", ctx.clone(), |ctx, _| Box::pin(origin::sweep(ctx.clone())));
    ctx.supervisor.supervise("memory limit", ctx.clone(), |ctx, stop| Box::pin(memory_limit::run(ctx, stop)));
    ctx.supervisor.supervise("replication reconciler", ctx.clone(), |ctx, stop| Box::pin(reconciler::run(ctx, stop)));
    ctx.supervisor.supervise("spare connections", ctx.clone(), |ctx, stop| Box::pin(keep_open(ctx, stop)));
}
