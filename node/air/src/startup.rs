//! The parts of the air, started in order.

use std::sync::Arc;

use tokio::net::TcpListener;

use crate::{
    chunk_clock,
    context::Context,
    fabric::{self, Fabric},
    fallback, front,
    handover::Saved,
    hls, hooks,
    icecast::{self, Icecast, IcecastError},
    icecast_tap::LogTap,
    isolation_monitor,
    origin::Claims,
    relay, report, show_keeper, transcode,
};

/// Starts all that has to do with sound; sources and listeners come to these, and what is neither is answered by `pages`. Each part
/// stops with `ctx.stop`. What the process before has `saved` goes on.
///
/// # Errors
/// There is no local Icecast although one was wanted.
pub fn start(ctx: &Context, front: Vec<TcpListener>, pages: axum::Router, saved: Saved) -> Result<(), IcecastError> {
    let claims = Claims::new(ctx.clone(), Arc::new(Fabric::new(ctx.clone())), Arc::new(fallback::FallbackFiller));
    let icecast = icecast::start(ctx)?;
    let addresses = front::start(&claims, front, pages, saved, icecast.as_ref().and_then(Icecast::inlets));
    tracing::info!(?addresses, "taking sources and listeners");
    ctx.lasting.keep("the clock of listeners", ctx.clone(), |ctx, stop| Box::pin(chunk_clock::keep_time(ctx, stop)));
    ctx.lasting.keep("the caller of hooks", ctx.clone(), |ctx, stop| Box::pin(hooks::keep(ctx, stop)));
    ctx.lasting.keep("the announcer of events", ctx.clone(), |ctx, stop| Box::pin(report::announce(ctx, stop)));
    ctx.lasting.keep("the keeper of shows", ctx.clone(), |ctx, stop| Box::pin(show_keeper::keep(ctx, stop)));
    ctx.lasting.keep("isolation monitor", ctx.clone(), |ctx, stop| Box::pin(isolation_monitor::run(ctx, stop)));
    hls::start(ctx);
    fabric::start(ctx);
    fallback::start(claims.clone());
    relay::start(claims.clone());
    transcode::start(claims);
    if let Some(icecast) = icecast {
        let own = ctx.clone();
        icecast.feed(ctx, ctx.on_air.watch_kept_up(), move |name| {
            Some(LogTap::new(&own.on_air.get(name)?, own.view.clone(), own.on_air.clone()))
        });
    }
    Ok(())
}
