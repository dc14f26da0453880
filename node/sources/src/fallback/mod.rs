//! What is heard of a mount while no source sends: frames of another mount, files, or silence, put into its log as if a source had sent
//! them. So they are the same on every node, and listeners notice nothing but another programme.

mod candidates;
mod feed;
mod gaps;
mod mount_reader;
mod playlist;
mod reconciler;
mod render;
mod render_slots;
mod rendition_formats;
mod renditions;
mod silence_check;
mod stand_in;
mod vacancy;

pub use self::gaps::FallbackFiller;
pub use self::rendition_formats::RenditionFormats;
use autoradio_stream::origin::Claims;

use crate::Context;

/// Sees to the mounts that have a fallback, until the node stops.
pub(crate) fn start(ctx: &Context, claims: &Claims) {
    ctx.lasting.keep("fallback file transcoder", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async {
                tokio::join!(renditions::keep(ctx), renditions::sweep(ctx), silence_check::watch(ctx))
            })
            .await;
        })
    });
    ctx.lasting.keep("fallback reconciler", (ctx.clone(), claims.clone()), |(ctx, claims), stop| {
        Box::pin(reconciler::reconcile(ctx, claims, stop))
    });
}
