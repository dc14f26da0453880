//! Transcoding mounts.
//!
//! One node transcodes all outputs of a source, with liquidsoap or with ffmpeg. That program gets the source from the
//! node's log, and each output returns as a source. A lease per mount (`autoradio/jobs/transcode/PATH`) decides which node does the work.

mod available_encoders;
mod encoder_settings;
mod ffmpeg;
mod holders;
mod idle_cpu;
mod input_reader;
mod job;
mod leases;
mod liquidsoap;
pub(crate) mod program;
mod reconciler;
mod run;
mod script;
mod titles;
pub(crate) mod transcoders;

use autoradio_stream::ingest::Ingest;

use crate::Context;

/// Starts the transcoding tasks. They run until the node stops.
pub(crate) fn start(ctx: &Context, ingest: &Ingest) {
    ctx.supervisor.supervise("encoder probe", ctx.clone(), |ctx, stop| Box::pin(available_encoders::watch(ctx, stop)));
    ctx.supervisor.supervise("transcode reconciler", (ctx.clone(), ingest.clone()), |(ctx, ingest), stop| {
        Box::pin(reconciler::reconcile(ctx, ingest, stop))
    });
}
