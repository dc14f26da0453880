//! Certificates for HTTPS (`docs/https.md`): the leader gets one by `acme`, the `store` brings it to all nodes, and each `follow`s
//! that one, or its own files.

mod acme;
mod certificate_reload;
mod context;
mod error;
mod store;

use autoradio_process::supervisor::Lasting;
pub use context::{Context, Problems};

/// Keeps `ctx.certificate` up to date until the node stops.
pub fn start(ctx: &Context, lasting: &Lasting) {
    lasting.keep("the follower of the certificate for HTTPS", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(certificate_reload::follow(ctx)).await;
        })
    });
    lasting.keep("the renewal of the certificate for HTTPS", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(acme::keep_renewed(ctx)).await;
        })
    });
}
