//! Limits the requests in flight over all connections of a port.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use autoradio_runtime::connection_limits::{ConnectionPermit, RequestGuard};

use super::limits::{Limits, OVERFLOW_MAX, RESERVED_REQUESTS};

/// Counts a port's requests in flight and their bytes.
#[derive(Debug)]
pub(super) struct RequestLimiter {
    max_requests: usize,
    /// Slots reserved for connections that have few requests.
    reserved: usize,
    open: AtomicUsize,
    max_bytes: usize,
    sent: AtomicUsize,
}

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Overload {
    #[error("etcdserver: too many requests ({0} in flight on this node); use another node")]
    OnNode(usize),
    #[error("etcdserver: too many requests ({0} in flight on this connection); close some, or use another node")]
    OnConnection(usize),
    #[error("etcdserver: too many requests ({0} request bytes in flight on this node); use another node")]
    Bytes(usize),
    /// The connection is being evicted.
    #[error("this connection is closing to make room for other clients; reconnect")]
    Evicted,
}

impl RequestLimiter {
    pub(super) fn new(limits: &Limits) -> Self {
        let reserved = (limits.connections + OVERFLOW_MAX).saturating_mul(RESERVED_REQUESTS);
        let none = AtomicUsize::default;
        Self { max_requests: limits.requests, reserved, open: none(), max_bytes: limits.request_bytes, sent: none() }
    }

    /// Admits a request, unless the port or this connection has too many in flight.
    pub(super) fn begin(self: &Arc<Self>, permit: &ConnectionPermit) -> Result<RequestPermit, Overload> {
        let work = permit.begin_request().ok_or(Overload::Evicted)?;
        let one_more = |open: usize| (open < self.max_requests).then_some(open + 1);
        let open = self.open.try_update(Relaxed, Relaxed, one_more).map_err(|_| Overload::OnNode(self.max_requests))?;
        let in_flight = RequestPermit { requests: self.clone(), work, sent: AtomicUsize::new(0) };
        let on_connection = in_flight.work.in_flight();
        if on_connection > RESERVED_REQUESTS && self.max_requests - open <= self.reserved {
            return Err(Overload::OnConnection(on_connection - 1));
        }
        Ok(in_flight)
    }
}

/// Counts as one request in flight until dropped.
#[derive(Debug)]
pub(super) struct RequestPermit {
    requests: Arc<RequestLimiter>,
    work: RequestGuard,
    sent: AtomicUsize,
}

impl RequestPermit {
    /// Counts received body bytes. They stay counted until the response is sent.
    pub(super) fn sent(&self, bytes: usize) -> Result<(), Overload> {
        self.sent.fetch_add(bytes, Relaxed);
        let all = self.requests.sent.fetch_add(bytes, Relaxed) + bytes;
        if all > self.requests.max_bytes { Err(Overload::Bytes(all - bytes)) } else { Ok(()) }
    }
}

impl Drop for RequestPermit {
    fn drop(&mut self) {
        self.requests.open.fetch_sub(1, Relaxed);
        self.requests.sent.fetch_sub(*self.sent.get_mut(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_runtime::connection_limits::ConnectionLimiter;

    fn limits(connections: usize, requests: usize) -> Limits {
        Limits { connections, requests, ..Limits::DEFAULT }
    }

    #[tokio::test]
    async fn greedy_connections_cannot_starve_a_new_one() {
        let limits = Limits::DEFAULT;
        let (limiter, requests) = (ConnectionLimiter::new(limits.connections), Arc::new(RequestLimiter::new(&limits)));
        let (mut permits, mut in_flight) = (Vec::new(), Vec::new());
        for _ in 0..limits.connections {
            let permit = limiter.admit(None).await.expect("a slot is free");
            let before = in_flight.len();
            while let Ok(another) = requests.begin(&permit) {
                in_flight.push(another);
            }
            assert!(in_flight.len() >= before + RESERVED_REQUESTS, "each connection gets its reserved requests");
            permits.push(permit);
        }
        drop(in_flight);
        assert_eq!(requests.open.load(Relaxed), 0);
    }

    #[tokio::test]
    async fn requests_are_limited_and_slots_are_released() {
        let (limiter, requests) = (ConnectionLimiter::new(9), Arc::new(RequestLimiter::new(&limits(9, 2))));
        let permits = [
            limiter.admit(None).await.unwrap(),
            limiter.admit(None).await.unwrap(),
            limiter.admit(None).await.unwrap(),
        ];
        let (first, _second) = (requests.begin(&permits[0]).unwrap(), requests.begin(&permits[1]).unwrap());
        assert_eq!(requests.begin(&permits[2]).err(), Some(Overload::OnNode(2)));
        drop(first);
        assert!(requests.begin(&permits[2]).is_ok());
    }
}
