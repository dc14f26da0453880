//! Requests under way of all connections of a port, which are bounded.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use autoradio_runtime::connection_limits::{Guest, Work};

use super::limits::{BRIEF_MAX, FEW, Limits};

/// Requests under way of a port.
#[derive(Debug)]
pub(super) struct Requests {
    most: usize,
    /// Free places that are kept for connections with few requests.
    kept: usize,
    open: AtomicUsize,
    most_sent: usize,
    sent: AtomicUsize,
}

/// Why a request is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TooMany {
    #[error("etcdserver: too many requests ({0} are under way on this node); use another node")]
    Here(usize),
    #[error("etcdserver: too many requests ({0} are under way on this connection); end some, or use another node")]
    OnConnection(usize),
    #[error("etcdserver: too many requests ({0} bytes of them are under way on this node); use another node")]
    Sent(usize),
    /// The connection has to give way.
    #[error("this connection ends, since others have more need of its place; connect again")]
    Ends,
}

impl Requests {
    pub(super) fn new(limits: &Limits) -> Self {
        let kept = (limits.connections + BRIEF_MAX).saturating_mul(FEW);
        let none = AtomicUsize::default;
        Self { most: limits.requests, kept, open: none(), most_sent: limits.sent, sent: none() }
    }

    /// Counts a request in, unless there are too many, or too many of this connection.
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

/// A request, until it is dropped.
#[derive(Debug)]
pub(super) struct UnderWay {
    requests: Arc<Requests>,
    work: Work,
    sent: AtomicUsize,
}

impl UnderWay {
    /// Its client has sent so many bytes more, which are kept until it is answered.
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
            let guest = door.enter(None).await.expect("there is a place");
            let before = under_way.len();
            while let Ok(another) = requests.begin(&guest) {
                under_way.push(another);
            }
            assert!(under_way.len() >= before + FEW, "each has a few");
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
