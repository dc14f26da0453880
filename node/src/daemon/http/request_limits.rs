//! Limits the requests in flight over all connections of a port.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use autoradio_runtime::connection_limits::{Guest, Work};

use super::limits::{BRIEF_MAX, FEW, Limits};

/// Counts a port's requests in flight and their bytes.
#[derive(Debug)]
pub(super) struct Requests {
    most: usize,
    /// Slots reserved for connections that have few requests.
    kept: usize,
    open: AtomicUsize,
    most_sent: usize,
    sent: AtomicUsize,
}

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TooMany {
    #[error("etcdserver: too many requests ({0} in flight on this node); use another node")]
    Here(usize),
    #[error("etcdserver: too many requests ({0} in flight on this connection); close some, or use another node")]
    OnConnection(usize),
    #[error("etcdserver: too many requests ({0} request bytes in flight on this node); use another node")]
    Sent(usize),
    /// The connection is being evicted.
    #[error("this connection is closing to make room for other clients; reconnect")]
    Ends,
}

impl Requests {
    pub(super) fn new(limits: &Limits) -> Self {
        let kept = (limits.connections + BRIEF_MAX).saturating_mul(FEW);
        let none = AtomicUsize::default;
        Self { most: limits.requests, kept, open: none(), most_sent: limits.sent, sent: none() }
    }

    /// Admits a request, unless the port or this connection has too many in flight.
    pub(super) fn begin(self: &Arc<Self>, guest: &Guest) -> Result<UnderWay, TooMany> {
        let work = guest.work().ok_or(TooMany::Ends)?;
        let one_more = |open: usize| (open < self.most).then_some(open + 1);
        let open = self.open.fetch_update(Relaxed, Relaxed, one_more).map_err(|_| TooMany::Here(self.most))?;
        let under_way = UnderWay { requests: self.clone(), work, sent: AtomicUsize::new(0) };
        let of_it = under_way.work.under_way();
        if of_it > FEW && self.most - open <= self.kept {
            return Err(TooMany::OnConnection(of_it - 1));
        }
        Ok(under_way)
    }
}

/// Counts as one request in flight until dropped.
#[derive(Debug)]
pub(super) struct UnderWay {
    requests: Arc<Requests>,
    work: Work,
    sent: AtomicUsize,
}

impl UnderWay {
    /// Counts received body bytes. They stay counted until the response is sent.
    pub(super) fn sent(&self, bytes: usize) -> Result<(), TooMany> {
        self.sent.fetch_add(bytes, Relaxed);
        let all = self.requests.sent.fetch_add(bytes, Relaxed) + bytes;
        if all > self.requests.most_sent { Err(TooMany::Sent(all - bytes)) } else { Ok(()) }
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.requests.open.fetch_sub(1, Relaxed);
        self.requests.sent.fetch_sub(*self.sent.get_mut(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_runtime::connection_limits::ConnectionLimits;

    fn limits(connections: usize, requests: usize) -> Limits {
        Limits { connections, requests, ..Limits::USUAL }
    }

    #[tokio::test]
    async fn however_many_take_all_they_can_the_next_one_finds_room() {
        let limits = Limits::USUAL;
        let (door, requests) = (ConnectionLimits::new(limits.connections), Arc::new(Requests::new(&limits)));
        let (mut guests, mut under_way) = (Vec::new(), Vec::new());
        for _ in 0..limits.connections {
            let guest = door.enter(None).await.expect("a slot is free");
            let before = under_way.len();
            while let Ok(another) = requests.begin(&guest) {
                under_way.push(another);
            }
            assert!(under_way.len() >= before + FEW, "each connection gets its reserved requests");
            guests.push(guest);
        }
        drop(under_way);
        assert_eq!(requests.open.load(Relaxed), 0);
    }

    #[tokio::test]
    async fn requests_are_bounded_and_come_back() {
        let (door, requests) = (ConnectionLimits::new(9), Arc::new(Requests::new(&limits(9, 2))));
        let guests =
            [door.enter(None).await.unwrap(), door.enter(None).await.unwrap(), door.enter(None).await.unwrap()];
        let (first, _second) = (requests.begin(&guests[0]).unwrap(), requests.begin(&guests[1]).unwrap());
        assert_eq!(requests.begin(&guests[2]).err(), Some(TooMany::Here(2)));
        drop(first);
        assert!(requests.begin(&guests[2]).is_ok());
    }
}

//~ Requests>RequestLimiter most>max_requests kept>reserved most_sent>max_bytes TooMany>Overload Here>OnNode Sent>Bytes Ends>Evicted UnderWay>RequestPermit under_way>in_flight guest>permit guests>permits door>limiter of_it>on_connection however_many_take_all_they_can_the_next_one_finds_room>greedy_connections_cannot_starve_a_new_one requests_are_bounded_and_come_back>requests_are_limited_and_slots_are_released
