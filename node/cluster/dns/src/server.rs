//! Starts the socket loops of an address, and reopens a socket whose loop fails.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::time::sleep;
use tokio_util::task::TaskTracker;

use crate::{
    shared::Shared,
    sockets::{Sockets, bind_tcp, bind_udp},
    tcp_admission, udp,
};

/// Initial and maximum delay before a failed socket is reopened.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// Starts the tasks that serve DNS on one address.
pub(super) fn serve(shared: &Arc<Shared>, sockets: Sockets, tasks: &TaskTracker) {
    let address = sockets.address;
    for socket in sockets.udp {
        tasks.spawn(supervise(shared.clone(), format!("UDP {address}"), socket, move || bind_udp(address), udp::serve));
    }
    tasks.spawn(supervise(
        shared.clone(),
        format!("TCP {address}"),
        sockets.tcp,
        move || bind_tcp(address),
        tcp_admission::serve,
    ));
}

/// Runs a socket's loop until the server stops. After an error or a panic, reopens the socket with backoff.
async fn supervise<S, F>(
    shared: Arc<Shared>,
    name: String,
    first: S,
    make: impl Fn() -> io::Result<S>,
    run: impl Fn(Arc<Shared>, S) -> F,
) where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut socket = Some(first);
    let mut wait = BACKOFF.0;
    loop {
        let began = Instant::now();
        let ended = match socket.take().map_or_else(&make, Ok) {
            // Spawn a separate task, so that a panic does not end this supervisor.
            Ok(socket) => match tokio::spawn(run(shared.clone(), socket)).await {
                Ok(result) => result,
                Err(error) => Err(io::Error::other(error)),
            },
            Err(error) => Err(error),
        };
        if shared.stop.is_cancelled() {
            return;
        }
        if began.elapsed() > BACKOFF.1 {
            wait = BACKOFF.0;
        }
        if let Err(error) = ended {
            tracing::warn!(%name, %error, wait_ms = wait.as_millis(), "a DNS socket failed; reopening it");
        }
        tokio::select! {
            () = sleep(autoradio_runtime::backoff::jittered(wait)) => {}
            () = shared.stop.cancelled() => return,
        }
        wait = (wait * 2).min(BACKOFF.1);
    }
}
