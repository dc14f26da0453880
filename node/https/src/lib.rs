//! Certificates for HTTPS (`docs/https.md`): the leader gets one by `acme`, the `store` brings it to all nodes, and each `follow`s
//! that one, or its own files.

mod acme;
mod context;
mod error;
mod follow;
mod store;

use autoradio_process::lasting::Lasting;
pub use context::{Context, Problems};

/// Keeps `ctx.certificate` up to date until the node stops.
pub fn start(ctx: &Context, lasting: &Lasting) {
    lasting.keep("the follower of the certificate for HTTPS", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(follow::follow(ctx)).await;
        })
    });
    lasting.keep("the renewal of the certificate for HTTPS", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(acme::keep_renewed(ctx)).await;
        })
    });
}
