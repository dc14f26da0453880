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

pub(crate) use self::gaps::FallbackFiller;
pub use self::rendition_formats::RenditionFormats;
use crate::origin::Claims;

/// Sees to the mounts that have a fallback, until the node stops.
pub(crate) fn start(claims: Claims) {
    let lasting = claims.context().lasting.clone();
    lasting.keep("the keeper of fallbacks' files", claims.context().clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async {
                tokio::join!(renditions::keep(ctx), renditions::sweep(ctx), silence_check::watch(ctx))
            })
            .await;
        })
    });
    lasting.keep("the keeper of fallbacks", claims, |claims, stop| Box::pin(reconciler::reconcile(claims, stop)));
}
