//! Hands connections to the next process across a restart, through systemd's file descriptor store.

use std::{
    io,
    net::SocketAddr,
    os::fd::{AsFd, OwnedFd},
    time::Duration,
};

use autoradio_http::handover::{HandoverState, Role, decode, encode};
use autoradio_runtime::{fd_bundle::FdBundle, inherited};
use autoradio_store::Clock;
use autoradio_watchdog::notify;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

use crate::context::Context;

/// The name of the descriptor bundle in systemd's store.
const BUNDLE_NAME: &str = "handover";
/// The name under which the listening sockets that the previous process handed over are registered.
const LISTENING: &str = "handed-over";
/// Maximum age of connections that the previous process handed over. Older connections are useless, because the
/// players' buffers are empty and the audio that they missed is gone.
const AGE_MAX_S: i64 = 40;
/// How long to wait for the store to reach the previous process's revision. The entries are on disk, but a leader must
/// confirm that they are committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The serialized state in a bundle. The bundle's descriptors are the listening sockets, then the connections.
#[derive(Serialize, Deserialize)]
struct Manifest {
    since_boot_s: i64,
    listening: Vec<SocketAddr>,
    air: HandoverState,
    /// The sessions of HLS players and web players on protected mounts.
    #[serde(default)]
    sessions: Bytes,
}

/// Saves the node's listener and source connections in systemd's store.
pub(super) async fn save(context: &Context) -> io::Result<()> {
    let mut air = context.http.handover.collect(context.http.logs.clone(), || context.raft.catalog()).await?;
    air.listener_keys = context.http.access.anonymizer().known_keys();
    let (listeners, sources) = (air.count(Role::Listener), air.count(Role::Source));
    // Skip sockets that come from a systemd socket unit, because systemd keeps them open anyway.
    let own = air.listening.drain(..).filter(|(address, _)| matches!(inherited::tcp_listener(*address), Ok(None)));
    let (listening, mut descriptors): (_, Vec<_>) = own.unzip();
    descriptors.append(&mut air.sockets);
    let manifest =
        Manifest { since_boot_s: since_boot_s(), listening, air, sessions: context.http.access.save_sessions() };
    let store =
        move || notify::store(BUNDLE_NAME, FdBundle { state: encode(&manifest)?.into(), descriptors }.pack()?.as_fd());
    spawn_blocking(store).await??;
    if sources > 0 {
        context.raft.abandon_node_lease();
    }
    tracing::info!(listeners, sources, "handed over");
    Ok(())
}

/// Loads the previous process's state and its listener sessions, if any. Listening sockets whose address is in `wanted`
/// are added to the [`inherited`] sockets. The other listening sockets stay in the returned state, because they may
/// belong to extra ports.
pub(super) async fn receive(wanted: Vec<SocketAddr>) -> (HandoverState, Bytes) {
    let Some(parcel) = inherited::take(BUNDLE_NAME).pop() else { return Default::default() };
    let opened = spawn_blocking(move || open(&parcel, &wanted)).await;
    notify::forget(BUNDLE_NAME);
    opened.unwrap_or_else(|error| Err(error.into())).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot take over listeners and sources from the previous process; they must reconnect");
        Default::default()
    })
}

fn open(parcel: &OwnedFd, wanted: &[SocketAddr]) -> io::Result<(HandoverState, Bytes)> {
    let Some(FdBundle { state, descriptors }) = FdBundle::unpack(parcel)? else { return Ok(Default::default()) };
    let (mut manifest, mut descriptors) = (decode::<Manifest>(&state)?, descriptors.into_iter());
    for (address, socket) in manifest.listening.iter().zip(&mut descriptors) {
        if wanted.contains(address) {
            inherited::add(LISTENING, socket);
        } else {
            manifest.air.listening.push((*address, socket));
        }
    }
    let age_s = since_boot_s().saturating_sub(manifest.since_boot_s);
    if age_s > AGE_MAX_S {
        return Err(io::Error::other(format!("the previous process exited {age_s} s ago")));
    }
    manifest.air.sockets = descriptors.collect();
    Ok((manifest.air, manifest.sessions))
}

/// Drops the spare handles of the inherited listening sockets, so that the sockets close with the HTTP server.
pub(super) fn finish() {
    drop(inherited::take(LISTENING));
}

/// Waits until this node knows all mounts and passwords that the previous process knew.
pub(super) async fn catch_up(context: &Context, saved: &HandoverState) {
    // Poll, because a revision change alone sends no notification.
    let caught_up = async {
        while context.raft.catalog().revision < saved.revision {
            sleep(POLL_INTERVAL).await;
        }
    };
    if timeout(CATCH_UP_TIMEOUT, caught_up).await.is_err() {
        tracing::warn!(
            "the store has not caught up with the revision that it had before the restart; connections to \
             recently created mounts may be closed"
        );
    }
}

fn since_boot_s() -> i64 {
    (Clock::Machine.now().as_millis() / 1_000).cast_signed()
}
