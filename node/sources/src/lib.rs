//! The sources that a node runs itself: relays, fallbacks and transcoders.
//!
//! Each kind has a reconciler that decides whether this node should feed a mount, and then claims the mount as an
//! encoder would. Start with [`start`], then read the `reconciler` module of one of the three kinds.

mod context;
mod fallback;
mod metrics;
pub mod relay;
mod transcode;

pub use context::{Config, Context};
pub use fallback::{FallbackFiller, FilePositions, Intros, LoadedIntro, RenditionFormats};
pub use metrics::Metrics;
pub use transcode::{
    program::TranscoderChoice,
    transcoders::{TranscoderOutput, TranscoderReader, Transcoders},
};

/// Starts the reconcilers. They run until the node stops.
pub fn start(ctx: &Context, ingest: &autoradio_stream::ingest::Ingest) {
    let claims = ingest.claims();
    fallback::start(ctx, claims);
    relay::start(claims.clone());
    transcode::start(ctx, ingest);
}
