//! What a process leaves to the next one over a restart, by way of systemd's file descriptor store.

use std::{
    io,
    net::SocketAddr,
    os::fd::{AsFd, OwnedFd},
    time::Duration,
};

use autoradio_http::handover::{Role, Saved, decode, encode};
use autoradio_runtime::{fd_bundle::Parcel, inherited};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

use crate::{context::Context, notify};

/// The parcel's name in the store.
const PARCEL: &str = "handover";
/// The name of listening sockets that came in a parcel.
const LISTENING: &str = "handed-over";
/// After so long players have run dry, and the others' logs have gone on without this node's: connections are ended.
const AGE_MAX_S: i64 = 40;
/// How long the store is given to come up to what the process before knew. It is on this disk; a leader has to say that it counts.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(10);
/// How often that is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// A parcel's state. Its descriptors are the listening sockets, then the connections.
#[derive(Serialize, Deserialize)]
struct Manifest {
    since_boot_s: i64,
    listening: Vec<SocketAddr>,
    air: Saved,
}

/// Puts the node's listeners and sources into the store.
pub(super) async fn leave(context: &Context) -> io::Result<()> {
    let mut air = context.http.handover.collect(context.http.on_air.clone(), || context.raft.catalog()).await?;
    let (listeners, sources) = (air.count(Role::Listener), air.count(Role::Source));
    // Those of a socket unit stay open anyway.
    let own = air.listening.drain(..).filter(|(address, _)| matches!(inherited::tcp_listener(*address), Ok(None)));
    let (listening, mut descriptors): (_, Vec<_>) = own.unzip();
    descriptors.append(&mut air.sockets);
    let manifest = Manifest { since_boot_s: since_boot_s(), listening, air };
    let store = move || notify::store(PARCEL, Parcel { state: encode(&manifest)?.into(), descriptors }.pack()?.as_fd());
    spawn_blocking(store).await??;
    if sources > 0 {
        context.raft.abandon_node_lease();
    }
    tracing::info!(listeners, sources, "handed over");
    Ok(())
}

/// What the process before left, if anything. Its listening sockets on `wanted` are among the [`inherited`] ones then.
pub(super) async fn receive(wanted: Vec<SocketAddr>) -> Saved {
    let Some(parcel) = inherited::take(PARCEL).pop() else { return Saved::default() };
    let opened = spawn_blocking(move || open(&parcel, &wanted)).await;
    notify::forget(PARCEL);
    opened.unwrap_or_else(|error| Err(error.into())).unwrap_or_else(|error| {
        tracing::warn!(%error, "listeners and sources of the process before cannot be taken over; they have to connect anew");
        Saved::default()
    })
}

fn open(parcel: &OwnedFd, wanted: &[SocketAddr]) -> io::Result<Saved> {
    let Some(Parcel { state, descriptors }) = Parcel::open(parcel)? else { return Ok(Saved::default()) };
    let (mut manifest, mut descriptors) = (decode::<Manifest>(&state)?, descriptors.into_iter());
    for (address, socket) in manifest.listening.iter().zip(&mut descriptors) {
        if wanted.contains(address) {
            inherited::add(LISTENING, socket);
        }
    }
    let age_s = since_boot_s().saturating_sub(manifest.since_boot_s);
    if age_s > AGE_MAX_S {
        return Err(io::Error::other(format!("it ended {age_s} s ago")));
    }
    manifest.air.sockets = descriptors.collect();
    Ok(manifest.air)
}

/// The front has the listening sockets that came in the parcel: they close with it.
pub(super) fn finish() {
    drop(inherited::take(LISTENING));
}

/// Waits until this node knows the mounts, and the passwords, that the process before knew.
pub(super) async fn catch_up(context: &Context, saved: &Saved) {
    // A new revision alone wakes nobody.
    let caught_up = async {
        while context.raft.catalog().revision < saved.revision {
            sleep(LOOK_EVERY).await;
        }
    };
    if timeout(CATCH_UP_LIMIT, caught_up).await.is_err() {
        tracing::warn!("the store is behind what the process before knew; connections to its newest mounts may end");
    }
}

fn since_boot_s() -> i64 {
    clock_gettime(ClockId::Boottime).tv_sec
}
