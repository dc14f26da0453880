//! Resumes the connections that the previous process parked.

use std::{collections::BTreeMap, io, net::SocketAddr, os::fd::OwnedFd, sync::Arc};

use autoradio_runtime::connection_limits::{ConnectionLimits, Guest};
use autoradio_stream::logs::LiveMount;

use super::{plain_stream, request::Served, socket::Socket, source, state::Front, transport::Transport};
use crate::{
    context::Context,
    handover::{Connection, Role, Saved, decode},
};

/// Resumes the previous process's connections. When this returns, listeners are attached to their mounts and the
/// playout clock may start.
pub(crate) fn resume(front: &Front, door: &ConnectionLimits, saved: Saved) {
    let (ctx, total) = (front.context(), saved.connections.len());
    let mut mounts = BTreeMap::new();
    for (mount, state) in saved.mounts {
        let live = ctx.on_air.open(&mount, &ctx.raft.catalog());
        match decode(&state).map(|state| live.restore(state)) {
            Ok(true) => drop(mounts.insert(mount, live)),
            Ok(false) => tracing::info!(%mount, "not taken over: the mount was deleted"),
            Err(error) => tracing::warn!(%mount, %error, "not taken over: this version cannot read the saved state"),
        }
    }
    let (mut listeners, mut sources) = (0, 0);
    for (connection, socket) in saved.connections.into_iter().zip(saved.sockets) {
        let Some(live) = mounts.get(&connection.mount) else { continue };
        match (resume_one(front, door, live, &connection, socket), connection.role) {
            (Ok(()), Role::Listener) => listeners += 1,
            (Ok(()), Role::Source) => sources += 1,
            (Err(error), role) => tracing::info!(mount = %connection.mount, ?role, %error, "not taken over"),
        }
    }
    if total > 0 {
        tracing::info!(listeners, sources, lost = total - listeners - sources, "taken over");
    }
}

fn resume_one(
    front: &Front,
    door: &ConnectionLimits,
    live: &Arc<LiveMount>,
    connection: &Connection,
    socket: OwnedFd,
) -> io::Result<()> {
    let socket = std::net::TcpStream::from(socket);
    socket.set_nonblocking(true)?;
    let (from, stream) = (socket.peer_addr()?, Transport::Plain(Socket::new(socket)));
    let (ctx, front) = (front.context(), front.clone());
    match connection.role {
        Role::Listener => spawn(ctx, door, from, plain_stream::resume(front, live, stream, decode(&connection.state)?)),
        Role::Source => {
            let served = source::resume(front, live.clone(), stream, decode(&connection.state)?);
            spawn(ctx, door, from, |guest| {
                Box::pin(async move {
                    let _place = guest;
                    served.await
                })
            });
        }
    }
    Ok(())
}

fn spawn(
    ctx: &Context,
    door: &ConnectionLimits,
    from: SocketAddr,
    serve: impl FnOnce(Option<Guest>) -> Served + Send + 'static,
) {
    let (door, stop, request) = (door.clone(), ctx.stop.clone(), ctx.handover.request());
    ctx.tasks.spawn(async move {
        let _request = request;
        // An admitted connection stays, even if the limit is lower now.
        let guest = door.enter(Some(from.ip())).await.ok().filter(Guest::stay);
        if let Some(Err(error)) = stop.run_until_cancelled(serve(guest)).await {
            tracing::debug!(%from, %error, "connection ended");
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::listener;
    use autoradio_stream::logs::OnAir;

    /// The file is the state that version 0.1.0 saved for ffmpeg sine streams in each container, with their listeners.
    /// If this test fails, an upgrade would drop them: give the new field `#[serde(default)]`, and do not change the
    /// file.
    #[test]
    fn what_an_earlier_version_saved_can_be_read() {
        let saved: Saved = decode(include_bytes!("carry_over/0.1.0.msgpack")).unwrap();
        assert_eq!((saved.mounts.len(), saved.count(Role::Source), saved.count(Role::Listener)), (7, 7, 9));
        for (mount, state) in &saved.mounts {
            let another = OnAir::default().open(mount, &autoradio_machine::Catalog::default());
            assert!(!another.restore(decode(state).unwrap()), "a recreated mount must not restore saved state");
        }
        for Connection { role, state, .. } in &saved.connections {
            match role {
                Role::Source => drop(decode::<source::SavedSource>(state).unwrap()),
                Role::Listener => drop(decode::<listener::Progress>(state).unwrap()),
            }
        }
    }
}

//~ door>limiter guest>permit _place>_permit what_an_earlier_version_saved_can_be_read>state_saved_by_an_earlier_version_is_readable front>state
