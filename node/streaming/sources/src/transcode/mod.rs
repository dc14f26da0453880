//! Transcoding mounts.
//!
//! One node runs liquidsoap for all outputs of a source. liquidsoap reads the source from that node's log, and sends
//! each output back as a source. A lease per mount (`autoradio/jobs/transcode/PATH`) decides which node does the work.

mod available_encoders;
mod holders;
mod idle_cpu;
mod job;
mod leases;
mod liquidsoap;
mod reconciler;
mod run;
mod script;
mod titles;
pub(crate) mod transcoders;

use autoradio_stream::origin::Claims;

use crate::Context;

/// Starts the transcoding tasks. They run until the node stops.
pub(crate) fn start(ctx: &Context, claims: &Claims) {
    ctx.supervisor
        .supervise("liquidsoap encoder probe", ctx.clone(), |ctx, stop| Box::pin(available_encoders::watch(ctx, stop)));
    ctx.supervisor.supervise("transcode reconciler", (ctx.clone(), claims.clone()), |(ctx, claims), stop| {
        Box::pin(reconciler::reconcile(ctx, claims, stop))
    });
}
