//! Serves a router, HTTP/1.1 and h2 alike, on TCP (with TLS or without) or Unix listeners, within bounds.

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

/// Serves `router` on one listener until `stop`, within bounds.
pub(super) async fn serve(listener: &Listener, router: Router, limits: Limits, stop: CancellationToken) {
    Port::new(router, limits, stop).serve(listener).await;
}

/// A router that is served on several listeners, within bounds that they share. Cheap to clone.
#[derive(Clone)]
pub(super) struct Port {
    inner: Arc<Inner>,
}

struct Inner {
    router: Router,
    limits: Limits,
    http: Builder<TokioExecutor>,
    door: ConnectionLimits,
    /// For those who come when all places are taken.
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

    /// Accepts on one listener until the node stops, then lets requests under way end for a moment.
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

    /// A place, and how long it is for. Where all are taken by connections at work, `/health`, radioctl and etcdctl still
    /// get in: whoever comes then is served for a few seconds, and what takes longer is broken off and begins elsewhere.
    async fn admit(&self, from: Option<IpAddr>) -> Option<(Guest, Option<Duration>)> {
        let full = match self.inner.door.enter(from).await {
            Ok(guest) => return Some((guest, None)),
            Err(full) => full,
        };
        let life = self.inner.limits.brief;
        if self.inner.full.is_due() {
            tracing::warn!(?from, "clients' connections: {full}; those that come now are served for {life:?} each");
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

    /// Waits for the first word, and for the end of TLS' handshake.
    async fn open(&self, arrived: Arrived) -> Option<Opened> {
        let address = arrived.address();
        match timeout(self.inner.limits.first_word, arrived.open()).await {
            Ok(Ok(opened)) => Some(opened),
            Ok(Err(reason)) => {
                tracing::debug!(?address, "a client's connection did not begin: {reason}");
                None
            }
            Err(_) => {
                tracing::debug!(?address, "a client said nothing, or took too long over TLS' handshake");
                None
            }
        }
    }

    /// Serves a connection until it ends, has nothing to do for too long, has to give way, or the node stops.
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
            tracing::debug!(error, "a client's connection broke off");
        }
    }
}

#[cfg(test)]
mod tests;
