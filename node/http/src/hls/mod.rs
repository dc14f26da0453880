//! HLS: the request handler, a task that counts listeners across the cluster, and a task that maintains the mounts' AAC
//! copies (siblings).

mod counting;
pub(crate) mod listeners;
pub mod rules;
mod siblings;

pub(crate) use counting::{count, is_counted};

use crate::context::Context;

/// Starts the HLS background tasks, which run until the node stops.
pub(crate) fn start(ctx: &Context) {
    ctx.supervisor.supervise("HLS tasks", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async { tokio::join!(counting::run(ctx), siblings::run(ctx)) }).await;
        })
    });
}
