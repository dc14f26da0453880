//! Serves a router over HTTP/1.1 and HTTP/2 on TCP, TLS or Unix listeners, with connection and request limits.
//!
//! The client port and the admin socket use this server.

pub mod admission;
mod etcdctl_authority;
mod limits;
mod overload;
mod request_accounting;
mod request_deadline;
pub mod request_filter;
mod request_limits;
mod transport;
mod unread_answers;

pub use limits::Limits;
pub use transport::Listener;

use std::{net::IpAddr, sync::Arc, time::Duration};

use autoradio_cluster::write_coalescing::CoalescingStream;
use autoradio_runtime::{
    accept_errors::AcceptErrorHandler,
    connection_limits::{ConnectionLimiter, ConnectionPermit, LogThrottle},
};
use axum::Router;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
};
use tokio::time::{sleep, timeout};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::{
    etcdctl_authority::AuthorityRewriter,
    limits::{DRAIN, EVICTION_GRACE, HEAD_TIMEOUT, KEEP_ALIVE, OVERFLOW_MAX},
    request_accounting::ConnectionService,
    request_limits::RequestLimiter,
    transport::{RawConnection, ReadyConnection},
    unread_answers::UnreadTracker,
};

/// Serves `router` on one listening socket until `stop` is cancelled.
pub async fn serve(listener: &Listener, router: Router, limits: Limits, stop: CancellationToken) {
    Port::new(router, limits, stop).serve(listener).await;
}

/// A router served on several listeners that share one set of limits. Cheap to clone.
#[derive(Clone)]
pub struct Port {
    inner: Arc<Inner>,
}

struct Inner {
    router: Router,
    limits: Limits,
    http: Builder<TokioExecutor>,
    limiter: ConnectionLimiter,
    /// Limits the overflow connections, accepted when all regular slots are taken.
    overflow: ConnectionLimiter,
    full: LogThrottle,
    requests: Arc<RequestLimiter>,
    stop: CancellationToken,
}

impl Port {
    /// Creates a port that serves `router` until `stop` is cancelled.
    #[must_use]
    pub fn new(router: Router, limits: Limits, stop: CancellationToken) -> Self {
        let mut http = Builder::new(TokioExecutor::new());
        http.http1().timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
        http.http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .max_concurrent_streams(limits.streams);
        let inner = Inner {
            router,
            http,
            limiter: ConnectionLimiter::with_network_limit(limits.connections, limits.connections_per_address),
            overflow: ConnectionLimiter::new(OVERFLOW_MAX),
            full: LogThrottle::default(),
            requests: Arc::new(RequestLimiter::new(&limits)),
            limits,
            stop,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Accepts connections until the node stops, then gives requests in flight a short grace period.
    pub async fn serve(&self, listener: &Listener) {
        let (connections, stop) = (TaskTracker::new(), self.inner.stop.clone());
        let mut accepting = AcceptErrorHandler::new("etcd's clients and radioctl");
        while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
            match accepted {
                Ok(incoming) => {
                    let admitted = self.admit(incoming.address().map(|address| address.ip())).await;
                    if let Some((permit, life)) = admitted {
                        connections.spawn(self.clone().handle(incoming, permit, life));
                    }
                }
                Err(error) => accepting.on_error(&error).await,
            }
        }
        connections.close();
        connections.wait().await;
    }

    /// Returns a permit for a new connection. If all slots are busy, the connection is served for only a few seconds,
    /// and that lifetime is returned too. It is enough for `/health`, radioctl and etcdctl. Longer requests are cut
    /// off, and their clients retry on another node.
    async fn admit(&self, from: Option<IpAddr>) -> Option<(ConnectionPermit, Option<Duration>)> {
        let full = match self.inner.limiter.admit(from).await {
            Ok(permit) => return Some((permit, None)),
            Err(full) => full,
        };
        let life = self.inner.limits.overflow_lifetime;
        if self.inner.full.is_due() {
            tracing::warn!(?from, "client connections: {full}; new connections are closed after {life:?}");
        }
        self.inner.overflow.admit(from).await.ok().map(|permit| (permit, Some(life)))
    }

    async fn handle(self, incoming: RawConnection, permit: ConnectionPermit, life: Option<Duration>) {
        let opened = tokio::select! {
            opened = self.open(incoming) => opened,
            () = permit.evicted() => None,
            () = self.inner.stop.cancelled() => None,
        };
        if let Some(opened) = opened {
            self.serve_opened(opened, Arc::new(permit), life).await;
        }
    }

    /// Waits for the first byte, or for the TLS handshake to finish.
    async fn open(&self, incoming: RawConnection) -> Option<ReadyConnection> {
        let address = incoming.address();
        match timeout(self.inner.limits.handshake_timeout, incoming.open()).await {
            Ok(Ok(opened)) => Some(opened),
            Ok(Err(reason)) => {
                tracing::debug!(?address, "cannot set up a client connection: {reason}");
                None
            }
            Err(_) => {
                tracing::debug!(?address, "timed out waiting for a client's first byte or TLS handshake");
                None
            }
        }
    }

    /// Serves a connection until it closes, times out or is evicted, or the node stops.
    async fn serve_opened(&self, opened: ReadyConnection, permit: Arc<ConnectionPermit>, life: Option<Duration>) {
        let (unread, limits) = (Arc::<UnreadTracker>::default(), &self.inner.limits);
        let bounds = (permit.clone(), self.inner.requests.clone(), unread.clone());
        let service = ConnectionService::new(self.inner.router.clone(), &opened, bounds, limits.request_timeout);
        let stream = TokioIo::new(CoalescingStream::new(AuthorityRewriter::new(opened.stream)));
        let connection = self.inner.http.serve_connection(stream, service);
        tokio::pin!(connection);
        let time = async {
            match life {
                Some(life) => sleep(life).await,
                None => std::future::pending().await,
            }
        };
        let ended = tokio::select! {
            ended = connection.as_mut() => Err(ended),
            () = permit.idle(limits.idle) => Ok(DRAIN),
            () = unread.timed_out(limits.unread_timeout) => Ok(EVICTION_GRACE),
            () = time => Ok(DRAIN),
            () = self.inner.stop.cancelled() => Ok(DRAIN),
            () = permit.evicted() => Ok(EVICTION_GRACE),
        };
        let ended = match ended {
            Err(ended) => ended,
            Ok(grace) => {
                connection.as_mut().graceful_shutdown();
                timeout(grace, connection).await.unwrap_or(Ok(()))
            }
        };
        if let Err(error) = ended {
            tracing::debug!(error, "a client connection failed");
        }
    }
}

#[cfg(test)]
mod tests;
