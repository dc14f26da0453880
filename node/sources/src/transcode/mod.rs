//! Transcoding mounts: liquidsoap, run by one node for all mounts of a source, fed from the node's own log of it, and taken as their
//! source. Which node that is, is a lease for each mount (`autoradio/jobs/transcode/PATH`).

mod available_encoders;
mod holders;
mod job;
mod leases;
mod liquidsoap;
mod processors;
mod reconciler;
mod run;
mod script;
mod titles;
pub(crate) mod transcoders;

use autoradio_stream::origin::Claims;

use crate::Context;

/// Sees to the transcoding mounts, until the node stops.
pub(crate) fn start(ctx: &Context, claims: &Claims) {
    ctx.lasting
        .keep("liquidsoap encoder probe", ctx.clone(), |ctx, stop| Box::pin(available_encoders::watch(ctx, stop)));
    ctx.lasting.keep("transcode reconciler", (ctx.clone(), claims.clone()), |(ctx, claims), stop| {
        Box::pin(reconciler::reconcile(ctx, claims, stop))
    });
}
