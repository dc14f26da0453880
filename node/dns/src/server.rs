//! What the loops of all sockets share, and their owner. An answer is made in the loop that read the question, so that nothing piles
//! up: the kernel drops what comes faster.

use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use autoradio_process::connection_limits::Fair;
use autoradio_watched::{News, Watched};
use tokio::{sync::watch, time::sleep};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Metrics,
    answer_cache::Prepared,
    handler::Zone,
    rate_limit::RateLimit,
    sockets::{Sockets, bind_tcp, bind_udp},
    tcp, udp,
};

/// Waits before a failed socket is tried again: the first, and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// What all loops share.
pub(super) struct Server<Z> {
    pub(super) zones: watch::Receiver<Arc<Z>>,
    prepared: Mutex<Arc<Prepared<Z>>>,
    pub(super) limit: Option<RateLimit>,
    pub(super) started: Instant,
    pub(super) connections: Fair,
    pub(super) metrics: Metrics,
    pub(super) stop: CancellationToken,
    pub(super) tasks: TaskTracker,
}

impl<Z: Zone> Server<Z> {
    /// With places for so many connections over TCP.
    pub(super) fn new(
        zones: watch::Receiver<Arc<Z>>,
        limit: Option<RateLimit>,
        connections: usize,
        metrics: Metrics,
        stop: CancellationToken,
        tasks: TaskTracker,
    ) -> Arc<Self> {
        let prepared = Mutex::new(Arc::new(Prepared::of(zones.value())));
        let connections = Fair::new(connections);
        Arc::new(Self { zones, prepared, limit, started: Instant::now(), connections, metrics, stop, tasks })
    }

    /// The answers of the newest zone, which `zones` has seen then. Each loop comes here once for each zone that it is asked in.
    pub(super) fn prepared(&self, zones: &mut watch::Receiver<Arc<Z>>) -> Arc<Prepared<Z>> {
        // It is replaced whole or not at all.
        let mut prepared = self.prepared.lock().unwrap_or_else(PoisonError::into_inner);
        let zone = zones.latest();
        if !Arc::ptr_eq(&prepared.zone, &zone) {
            *prepared = Arc::new(Prepared::of(zone));
        }
        prepared.clone()
    }

    /// Starts the loops of one address.
    pub(super) fn serve(self: &Arc<Self>, sockets: Sockets) {
        let address = sockets.address;
        for socket in sockets.udp {
            self.tasks.spawn(supervise(
                self.clone(),
                format!("UDP {address}"),
                socket,
                move || bind_udp(address),
                udp::serve,
            ));
        }
        self.tasks.spawn(supervise(
            self.clone(),
            format!("TCP {address}"),
            sockets.tcp,
            move || bind_tcp(address),
            tcp::serve,
        ));
    }
}

/// Runs a socket's loop until the server stops; after an error or a panic it makes the socket anew, with back-off.
async fn supervise<S, Z, F>(
    server: Arc<Server<Z>>,
    name: String,
    first: S,
    make: impl Fn() -> io::Result<S>,
    run: impl Fn(Arc<Server<Z>>, S) -> F,
) where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut socket = Some(first);
    let mut wait = BACK_OFF.0;
    loop {
        let began = Instant::now();
        let ended = match socket.take().map_or_else(&make, Ok) {
            // A task of its own, so that a panic ends the loop and not its supervisor.
            Ok(socket) => match tokio::spawn(run(server.clone(), socket)).await {
                Ok(result) => result,
                Err(error) => Err(io::Error::other(error)),
            },
            Err(error) => Err(error),
        };
        if server.stop.is_cancelled() {
            return;
        }
        if began.elapsed() > BACK_OFF.1 {
            wait = BACK_OFF.0;
        }
        if let Err(error) = ended {
            tracing::warn!(%name, %error, wait_ms = wait.as_millis(), "a DNS socket failed; making it anew");
        }
        tokio::select! {
            () = sleep(autoradio_process::backoff::jittered(wait)) => {}
            () = server.stop.cancelled() => return,
        }
        wait = (wait * 2).min(BACK_OFF.1);
    }
}
