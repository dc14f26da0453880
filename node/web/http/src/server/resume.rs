//! Resumes the connections that the previous process handed over.

use std::{collections::BTreeMap, io, net::SocketAddr, os::fd::OwnedFd, sync::Arc};

use autoradio_runtime::connection_limits::{ConnectionLimiter, ConnectionPermit};
use autoradio_stream::logs::LiveMount;

use super::{
    plain_stream, request::HandlerFuture, rtmp_source, socket::Socket, source, state::ServerState, transport::Transport,
};
use crate::{
    context::Context,
    handover::{Connection, HandoverState, Role, decode},
};

/// Resumes the connections that the previous process handed over. When this function returns, listeners are attached to
/// their mounts and the playout clock may start.
pub(crate) fn resume(front: &ServerState, limiter: &ConnectionLimiter, saved: HandoverState) {
    let (ctx, total) = (front.context(), saved.connections.len());
    let mut mounts = BTreeMap::new();
    for (mount, state) in saved.mounts {
        let live = ctx.logs.open(&mount, &ctx.raft.catalog());
        match decode(&state).map(|state| live.restore(state)) {
            Ok(true) => drop(mounts.insert(mount, live)),
            Ok(false) => {
                tracing::info!(%mount, "the mount was deleted, so its connections from the previous process were closed")
            }
            Err(error) => {
                tracing::warn!(%mount, %error, "connections of the previous process were not taken over: this version cannot read the saved state")
            }
        }
    }
    let (mut listeners, mut sources) = (0, 0);
    for (connection, socket) in saved.connections.into_iter().zip(saved.sockets) {
        let Some(live) = mounts.get(&connection.mount) else { continue };
        match (resume_one(front, limiter, live, &connection, socket), connection.role) {
            (Ok(()), Role::Listener) => listeners += 1,
            (Ok(()), Role::Source) => sources += 1,
            (Err(error), role) => {
                tracing::info!(mount = %connection.mount, ?role, %error, "a connection of the previous process was not taken over")
            }
        }
    }
    if total > 0 {
        tracing::info!(
            listeners,
            sources,
            lost = total - listeners - sources,
            "connections taken over from the previous process"
        );
    }
}

fn resume_one(
    state: &ServerState,
    limiter: &ConnectionLimiter,
    live: &Arc<LiveMount>,
    connection: &Connection,
    socket: OwnedFd,
) -> io::Result<()> {
    let socket = std::net::TcpStream::from(socket);
    socket.set_nonblocking(true)?;
    let (from, stream) = (socket.peer_addr()?, Transport::Plain(Socket::new(socket)));
    let (ctx, state) = (state.context(), state.clone());
    match connection.role {
        Role::Listener => {
            spawn(ctx, limiter, from, plain_stream::resume(state, live, stream, decode(&connection.state)?))
        }
        Role::Source => {
            let served: HandlerFuture = match decode(&connection.state) {
                Ok(rtmp) => Box::pin(rtmp_source::resume(state, live.clone(), stream, rtmp)),
                Err(_not_rtmp) => Box::pin(source::resume(state, live.clone(), stream, decode(&connection.state)?)),
            };
            spawn(ctx, limiter, from, |permit| {
                Box::pin(async move {
                    let _permit = permit;
                    served.await
                })
            });
        }
    }
    Ok(())
}

fn spawn(
    ctx: &Context,
    limiter: &ConnectionLimiter,
    from: SocketAddr,
    serve: impl FnOnce(Option<ConnectionPermit>) -> HandlerFuture + Send + 'static,
) {
    let (limiter, stop, request) = (limiter.clone(), ctx.stop.clone(), ctx.handover.request());
    ctx.tasks.spawn(async move {
        let _request = request;
        // A connection that was handed over stays open even without a permit, because the limit may be lower now.
        let permit = limiter.admit(Some(from.ip())).await.ok().filter(ConnectionPermit::pin);
        if let Some(Err(error)) = stop.run_until_cancelled(serve(permit)).await {
            tracing::debug!(%from, %error, "connection ended");
        }
    });
}
