//! Runs and supervises the socket loops. The loop that reads a query also responds to it, so nothing queues up in the
//! process: under overload, the kernel drops the excess.

use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::FairLimiter;
use autoradio_watched::{WatchExt, WatchReceiverExt};
use tokio::{sync::watch, time::sleep};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Metrics,
    answer_cache::AnswerCache,
    handler::Zone,
    rate_limit::RateLimit,
    sockets::{Sockets, bind_tcp, bind_udp},
    tcp, udp,
};

/// Initial and maximum delay before a failed socket is reopened.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// The state shared by all socket loops.
pub(super) struct Server<Z> {
    pub(super) zones: watch::Receiver<Arc<Z>>,
    cache: Mutex<Arc<AnswerCache<Z>>>,
    pub(super) limit: Option<RateLimit>,
    pub(super) started: Instant,
    pub(super) connections: FairLimiter,
    pub(super) metrics: Metrics,
    pub(super) stop: CancellationToken,
    pub(super) tasks: TaskTracker,
}

impl<Z: Zone> Server<Z> {
    /// Creates the server. `connections` is the maximum number of concurrent TCP connections.
    pub(super) fn new(
        zones: watch::Receiver<Arc<Z>>,
        limit: Option<RateLimit>,
        connections: usize,
        metrics: Metrics,
        stop: CancellationToken,
        tasks: TaskTracker,
    ) -> Arc<Self> {
        let cache = Mutex::new(Arc::new(AnswerCache::new(zones.value())));
        let connections = FairLimiter::new(connections);
        Arc::new(Self { zones, cache, limit, started: Instant::now(), connections, metrics, stop, tasks })
    }

    /// Returns the cache of the newest zone, and marks that zone as seen in `zones`. Each loop calls this at most once
    /// per zone.
    pub(super) fn cache(&self, zones: &mut watch::Receiver<Arc<Z>>) -> Arc<AnswerCache<Z>> {
        // Ignore lock poisoning: the cache is replaced in a single assignment, so it is never half updated.
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let zone = zones.latest();
        if !Arc::ptr_eq(&cache.zone, &zone) {
            *cache = Arc::new(AnswerCache::new(zone));
        }
        cache.clone()
    }

    /// Starts the tasks that serve DNS on one address.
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

/// Runs a socket's loop until the server stops. After an error or a panic, reopens the socket with backoff.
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
    let mut wait = BACKOFF.0;
    loop {
        let began = Instant::now();
        let ended = match socket.take().map_or_else(&make, Ok) {
            // Spawn a separate task, so that a panic does not end this supervisor.
            Ok(socket) => match tokio::spawn(run(server.clone(), socket)).await {
                Ok(result) => result,
                Err(error) => Err(io::Error::other(error)),
            },
            Err(error) => Err(error),
        };
        if server.stop.is_cancelled() {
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
            () = server.stop.cancelled() => return,
        }
        wait = (wait * 2).min(BACKOFF.1);
    }
}
