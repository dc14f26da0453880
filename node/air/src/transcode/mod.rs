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
mod titles;

use crate::origin::Claims;

/// Sees to the transcoding mounts, until the node stops.
pub(crate) fn start(claims: Claims) {
    let ctx = claims.context().clone();
    let lasting = ctx.lasting.clone();
    lasting.keep("what liquidsoap can do", ctx, |ctx, stop| Box::pin(available_encoders::watch(ctx, stop)));
    lasting
        .keep("the keeper of transcoding mounts", claims, |claims, stop| Box::pin(reconciler::reconcile(claims, stop)));
}
