//! DNS over TCP, served by hickory-server.
//!
//! hickory's listener has no connection limit, retries a failed `accept` without a delay, and ends on `ECONNABORTED`.
//! It therefore runs on a thread and runtime of its own, under a supervisor that restarts it in each of these cases. The
//! listening socket stays open, so waiting clients are not lost.

use std::{
    io,
    net::TcpListener,
    sync::Arc,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use autoradio_runtime::accept_errors::AcceptErrorHandler;
use autoradio_watched::WatchExt;
use hickory_server::{
    Server,
    net::runtime::Time,
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
};
use socket2::SockRef;
use tokio::{
    io::{Interest, unix::AsyncFd},
    runtime::{Builder, Handle},
    sync::oneshot,
    task::yield_now,
};

use crate::{handler::Handler, shared::Shared};

/// How long a client may take to send a query and read the response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of responses that wait to be written to one connection. hickory writes each response before it reads
/// the next query.
const QUEUED_RESPONSES_MAX: usize = 2;
/// Minimum interval between warnings about the connection limit, so that clients cannot flood the log.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Why hickory's server must be restarted.
enum Interruption {
    /// The number of open connections, which exceeds the limit.
    TooManyConnections(usize),
    /// hickory's listener has ended.
    Ended,
    /// The process cannot open more files, or the listener cannot be polled.
    Failed(io::Error),
}

/// Serves a listener until the server stops. Fails if the socket is no longer listening.
pub(super) async fn serve(shared: Arc<Shared>, listener: TcpListener) -> io::Result<()> {
    // Accepted sockets inherit this option.
    SockRef::from(&listener).set_tcp_nodelay(true)?;
    let (done, ended) = oneshot::channel();
    std::thread::Builder::new().name("dns-tcp".into()).spawn(move || {
        let result = Builder::new_current_thread().enable_all().build().and_then(|runtime| {
            runtime.block_on(shared.stop.run_until_cancelled(supervise(&shared, &listener))).unwrap_or(Ok(()))
        });
        drop(listener);
        // Sending fails only if the waiting task was dropped.
        drop(done.send(result));
    })?;
    ended.await.map_err(|_| io::Error::other("the TCP thread panicked"))?
}

async fn supervise(shared: &Arc<Shared>, listener: &TcpListener) -> io::Result<()> {
    let (mut accept_errors, mut last_logged) = (AcceptErrorHandler::new("resolvers"), None::<Instant>);
    loop {
        match run(shared, listener).await.unwrap_or_else(Interruption::Failed) {
            Interruption::TooManyConnections(open) => {
                shared.metrics.dropped_total.inc_by(open as u64);
                if last_logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
                    last_logged = Some(Instant::now());
                    tracing::warn!(open, "too many DNS connections over TCP; closing them");
                }
            }
            Interruption::Ended => tracing::debug!("the DNS server's TCP listener ended; restarting it"),
            Interruption::Failed(error) => accept_errors.on_error(&error).await,
        }
        if !SockRef::from(listener).is_listener()? {
            return Err(io::ErrorKind::NotConnected.into());
        }
        // Let the aborted tasks close their connections, so that the next run does not count them.
        while Handle::current().metrics().num_alive_tasks() > 0 {
            yield_now().await;
        }
    }
}

/// Runs hickory's server until it must be restarted. Dropping that server closes its connections.
async fn run(shared: &Arc<Shared>, listener: &TcpListener) -> io::Result<Interruption> {
    let arrivals = watch_arrivals(listener.try_clone()?)?;
    let mut server = Server::new(CurrentZone(shared.clone()));
    let accepting = tokio::net::TcpListener::from_std(listener.try_clone()?)?;
    server.register_listener(accepting, IDLE_TIMEOUT, QUEUED_RESPONSES_MAX);
    tokio::select! {
        result = server.block_until_done() => {
            if let Err(error) = result {
                tracing::debug!(%error, "hickory's TCP listener failed");
            }
            Ok(Interruption::Ended)
        }
        open = overload(&arrivals, shared.connections_max) => open.map(Interruption::TooManyConnections),
    }
}

#[allow(unsafe_code, reason = "tokio's `TcpListener` cannot wait for a client without accepting it")]
fn watch_arrivals(listener: TcpListener) -> io::Result<AsyncFd<TcpListener>> {
    // SAFETY: the `AsyncFd` owns the listener, so the descriptor stays open and unchanged while it is registered.
    Ok(unsafe { AsyncFd::register_with_interest(listener, Interest::READABLE) }?)
}

/// Checks the limits whenever a client connects. Returns the number of connections once it exceeds `connections_max`.
async fn overload(arrivals: &AsyncFd<TcpListener>, connections_max: usize) -> io::Result<usize> {
    loop {
        let mut arrival = arrivals.readable().await?;
        if arrival.ready().is_read_closed() {
            return Err(io::ErrorKind::NotConnected.into());
        }
        arrival.clear_ready();
        // Let hickory accept the clients first.
        yield_now().await;
        // This runtime has one task for each connection, and one for the listener.
        let open = Handle::current().metrics().num_alive_tasks().saturating_sub(1);
        if open > connections_max {
            return Ok(open);
        }
        // If this fails for lack of file descriptors, hickory's `accept` fails too, in a busy loop.
        drop(arrivals.get_ref().try_clone()?);
    }
}

/// Answers each request from the newest view. TCP has no rate limit, because its addresses cannot be forged.
struct CurrentZone(Arc<Shared>);

#[async_trait]
impl RequestHandler for CurrentZone {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, response: R) -> ResponseInfo {
        self.0.metrics.queries_total.inc();
        Handler::new(self.0.views.value()).handle_request::<R, T>(request, response).await
    }
}
