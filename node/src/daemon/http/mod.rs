//! Serves a router over HTTP/1.1 and HTTP/2 on TCP, TLS or Unix listeners, with connection and request limits.

mod limits;
mod overload;
mod request_accounting;
mod request_deadline;
mod request_limits;
mod transport;
mod unread_answers;

pub(super) use limits::Limits;
pub(super) use transport::{Encrypted, Listener};

use std::{net::IpAddr, sync::Arc, time::Duration};

use autoradio_cluster::gathered_writes::Gathered;
use autoradio_runtime::{
    accept_errors::Accepting,
    connection_limits::{ConnectionLimits, Guest, Seldom},
};
use axum::Router;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
};
use tokio::time::{sleep, timeout};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::{
    limits::{BRIEF_MAX, DRAIN, FAREWELL, HEAD_TIMEOUT, KEEP_ALIVE},
    request_accounting::Visit,
    request_limits::Requests,
    transport::{Arrived, Opened},
    unread_answers::Untaken,
};
use super::etcdctl_authority::Mended;

/// Serves `router` on one listener until `stop` is cancelled.
pub(super) async fn serve(listener: &Listener, router: Router, limits: Limits, stop: CancellationToken) {
    Port::new(router, limits, stop).serve(listener).await;
}

/// A router served on several listeners that share one set of limits. Cheap to clone.
#[derive(Clone)]
pub(super) struct Port {
    inner: Arc<Inner>,
}

struct Inner {
    router: Router,
    limits: Limits,
    http: Builder<TokioExecutor>,
    door: ConnectionLimits,
    /// Limits the overflow connections, accepted when all regular slots are taken.
    brief: ConnectionLimits,
    full: Seldom,
    requests: Arc<Requests>,
    stop: CancellationToken,
}

impl Port {
    pub(super) fn new(router: Router, limits: Limits, stop: CancellationToken) -> Self {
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
            door: ConnectionLimits::with_networks(limits.connections, limits.connections_per_address),
            brief: ConnectionLimits::new(BRIEF_MAX),
            full: Seldom::default(),
            requests: Arc::new(Requests::new(&limits)),
            limits,
            stop,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Accepts connections until the node stops, then gives requests in flight a short grace period.
    pub(super) async fn serve(&self, listener: &Listener) {
        let (connections, stop) = (TaskTracker::new(), self.inner.stop.clone());
        let mut accepting = Accepting::new("etcd's clients and radioctl");
        while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
            match accepted {
                Ok(arrived) => {
                    let admitted = self.admit(arrived.address().map(|address| address.ip())).await;
                    if let Some((guest, life)) = admitted {
                        connections.spawn(self.clone().attend(arrived, guest, life));
                    }
                }
                Err(error) => accepting.failed(&error).await,
            }
        }
        connections.close();
        connections.wait().await;
    }

    /// Returns a permit and, for an overflow connection, its lifetime. When all slots are busy, a new connection is
    /// served for a few seconds. That is enough for `/health`, radioctl and etcdctl. Longer requests are cut off and
    /// retry on another node.
    async fn admit(&self, from: Option<IpAddr>) -> Option<(Guest, Option<Duration>)> {
        let full = match self.inner.door.enter(from).await {
            Ok(guest) => return Some((guest, None)),
            Err(full) => full,
        };
        let life = self.inner.limits.brief;
        if self.inner.full.is_due() {
            tracing::warn!(?from, "client connections: {full}; new connections are closed after {life:?}");
        }
        self.inner.brief.enter(from).await.ok().map(|guest| (guest, Some(life)))
    }

    async fn attend(self, arrived: Arrived, guest: Guest, life: Option<Duration>) {
        let opened = tokio::select! {
            opened = self.open(arrived) => opened,
            () = guest.must_go() => None,
            () = self.inner.stop.cancelled() => None,
        };
        if let Some(opened) = opened {
            self.talk(opened, Arc::new(guest), life).await;
        }
    }

    /// Waits for the first byte, or for the TLS handshake to finish.
    async fn open(&self, arrived: Arrived) -> Option<Opened> {
        let address = arrived.address();
        match timeout(self.inner.limits.first_word, arrived.open()).await {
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
    async fn talk(&self, opened: Opened, guest: Arc<Guest>, life: Option<Duration>) {
        let (untaken, limits) = (Arc::<Untaken>::default(), &self.inner.limits);
        let bounds = (guest.clone(), self.inner.requests.clone(), untaken.clone());
        let visit = Visit::new(self.inner.router.clone(), &opened, bounds, limits.arrival);
        let stream = TokioIo::new(Gathered::new(Mended::new(opened.stream)));
        let connection = self.inner.http.serve_connection(stream, visit);
        tokio::pin!(connection);
        let time = async {
            match life {
                Some(life) => sleep(life).await,
                None => std::future::pending().await,
            }
        };
        let ended = tokio::select! {
            ended = connection.as_mut() => Err(ended),
            () = guest.idle(limits.idle) => Ok(DRAIN),
            () = untaken.too_long(limits.untaken) => Ok(FAREWELL),
            () = time => Ok(DRAIN),
            () = self.inner.stop.cancelled() => Ok(DRAIN),
            () = guest.must_go() => Ok(FAREWELL),
        };
        let ended = match ended {
            Err(ended) => ended,
            Ok(farewell) => {
                connection.as_mut().graceful_shutdown();
                timeout(farewell, connection).await.unwrap_or(Ok(()))
            }
        };
        if let Err(error) = ended {
            tracing::debug!(error, "a client connection failed");
        }
    }
}

#[cfg(test)]
mod tests;

//~ door>limiter brief>overflow guest>permit attend>handle talk>serve_opened arrived>incoming untaken>unread visit>service farewell>grace
