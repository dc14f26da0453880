//! HLS's tasks: listeners are counted over the cluster, and mounts get their siblings in AAC.

mod counting;
pub(crate) mod handler;
pub(crate) mod listeners;
pub mod rules;
mod siblings;

pub(crate) use counting::{count, is_counted};

use crate::context::Context;

/// Runs them until the node stops.
pub(crate) fn start(ctx: &Context) {
    ctx.lasting.keep("the keeper of HLS", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async { tokio::join!(counting::keep(ctx), siblings::keep(ctx)) }).await;
        })
    });
}
