//! Plays playlists, another mount, files or silence while a mount has no source.
//!
//! Fallback frames are written to the mount's log like a source's. Every node therefore serves the same audio, and
//! listeners stay connected. Intros are transcoded like fallback files, so they are prepared here too.

mod candidates;
mod feed;
mod file_positions;
mod gaps;
mod intros;
mod mount_reader;
mod packet_list;
mod playback;
mod playlist;
mod preparation;
mod reconciler;
mod render;
mod render_slots;
mod rendition_formats;
mod renditions;
mod silence_check;
mod vacancy;

pub use self::file_positions::FilePositions;
pub use self::gaps::FallbackFiller;
pub use self::intros::{Intros, LoadedIntro};
pub use self::rendition_formats::RenditionFormats;
use autoradio_stream::origin::Claims;

use crate::Context;

/// Starts the fallback tasks. They run until the node stops.
pub(crate) fn start(ctx: &Context, claims: &Claims) {
    ctx.supervisor.supervise("fallback file transcoder", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(async { tokio::join!(preparation::run(ctx), renditions::sweep(ctx)) }).await;
        })
    });
    ctx.supervisor.supervise("fallback reconciler", (ctx.clone(), claims.clone()), |(ctx, claims), stop| {
        Box::pin(reconciler::reconcile(ctx, claims, stop))
    });
}
