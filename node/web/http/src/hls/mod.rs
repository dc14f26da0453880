//! HLS: counting listeners across the cluster, rewinding, and the mounts' AAC copies (siblings). `server::hls` handles
//! the requests.

mod counting;
pub(crate) mod listeners;
pub(crate) mod rewind;
pub mod rules;
mod siblings;

pub(crate) use counting::{count, is_counted};
pub(crate) use siblings::segment_source;

use crate::context::Context;

/// Starts the HLS background tasks, which run until the node stops.
pub(crate) fn start(ctx: &Context) {
    ctx.supervisor.supervise("HLS tasks", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async {
                tokio::join!(counting::run(ctx), siblings::run(ctx), ctx.rewind.sweep())
            })
            .await;
        })
    });
}
