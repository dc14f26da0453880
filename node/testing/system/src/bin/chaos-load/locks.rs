//! Clients that take locks on short leases, and record the period in which they certainly held each lock.

use std::time::Duration;

use autoradio_check::{LockHold, TimeUs};
use autoradio_proto::etcd::{
    etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, lease_client::LeaseClient},
    v3lockpb::{LockRequest, UnlockRequest, lock_client::LockClient},
};
use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Status, transport::Channel};

use crate::record::Recorder;

/// The number of locks. `CLIENTS_PER_LOCK` clients compete for each.
const LOCKS: usize = 3;
const CLIENTS_PER_LOCK: usize = 3;
/// The lease TTL in seconds: the shortest that etcd's clients use.
const TTL_S: i64 = 3;
/// The longest time for which a client holds a lock.
const HOLD_MS_MAX: u64 = 8_000;
/// The request timeout. It is long enough to receive the late response of a leader that was paused.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The numbers of all lock clients.
pub(crate) fn numbers() -> std::ops::Range<usize> {
    0..LOCKS * CLIENTS_PER_LOCK
}

/// Runs one client for `duration`. It takes its lock repeatedly, each time through a random node.
pub(crate) async fn client(number: usize, channels: Vec<Channel>, recorder: Recorder, duration: Duration) {
    let (begun, mut random) = (Instant::now(), fastrand::Rng::with_seed(!(number as u64)));
    let lock = format!("locks/{}", number % LOCKS);
    let client = u32::try_from(number).unwrap_or(u32::MAX);
    while begun.elapsed() < duration {
        let turn = usize::from(random.u16(..));
        let mut holder = Holder { channels: &channels, turn, lease: 0, valid_until_us: 0, recorder: &recorder };
        match holder.hold(&lock, &mut random).await {
            Ok((from_us, until_us)) => recorder.hold(LockHold { client, lock: lock.clone(), from_us, until_us }),
            // The attempt failed or its outcome is unknown, so no hold is recorded.
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

struct Holder<'a> {
    channels: &'a [Channel],
    turn: usize,
    lease: i64,
    valid_until_us: TimeUs,
    recorder: &'a Recorder,
}

impl Holder<'_> {
    fn channel(&self) -> Channel {
        self.channels[self.turn % self.channels.len()].clone()
    }

    /// Takes the lock, holds it for a while, then unlocks it or lets the lease expire. Returns the period in which the
    /// lock was certainly held.
    async fn hold(&mut self, lock: &str, random: &mut fastrand::Rng) -> Result<(TimeUs, TimeUs), Status> {
        let requested_us = self.recorder.now_us();
        let grant = LeaseGrantRequest { ttl: TTL_S, id: 0 };
        let granted = within(REQUEST_TIMEOUT, LeaseClient::new(self.channel()).lease_grant(grant)).await?.into_inner();
        self.lease = granted.id;
        self.extend_validity(requested_us, granted.ttl);
        let request = LockRequest { name: Bytes::from(lock.to_owned()), lease: self.lease };
        let ttl = Duration::from_secs(granted.ttl.unsigned_abs());
        let locked = within(ttl, LockClient::new(self.channel()).lock(request)).await;
        let key = match locked {
            Ok(reply) => reply.into_inner().key,
            Err(status) => {
                // The lock may have been granted anyway. Revoke the lease so that other clients need not wait for it.
                let revoke = LeaseRevokeRequest { id: self.lease };
                drop(within(RETRY_DELAY, LeaseClient::new(self.channel()).lease_revoke(revoke)).await);
                return Err(status);
            }
        };
        let from_us = self.recorder.now_us();
        let end_us = from_us + 1_000 * random.u64(..HOLD_MS_MAX);
        while self.recorder.now_us() < end_us && self.keep_alive(random).await {}
        let until_us = self.recorder.now_us().min(self.valid_until_us);
        if random.bool() {
            drop(within(RETRY_DELAY, LockClient::new(self.channel()).unlock(UnlockRequest { key })).await);
            return Ok((from_us, until_us));
        }
        // Without an unlock, the client holds the lock until the lease expires.
        Ok((from_us, self.valid_until_us))
    }

    fn extend_validity(&mut self, requested_us: TimeUs, ttl_s: i64) {
        self.valid_until_us = self.valid_until_us.max(requested_us + ttl_s.unsigned_abs() * 1_000_000);
    }

    /// Sleeps for up to slightly more than the TTL, then renews the lease. Returns whether the lease is still alive.
    async fn keep_alive(&mut self, random: &mut fastrand::Rng) -> bool {
        sleep(Duration::from_millis(200 + random.u64(..TTL_S.unsigned_abs() * 1_100))).await;
        self.turn += usize::from(random.u8(..4) == 0);
        let requested_us = self.recorder.now_us();
        let request = tokio_stream::iter([LeaseKeepAliveRequest { id: self.lease }]);
        let mut client = LeaseClient::new(self.channel());
        let asking = async { client.lease_keep_alive(request).await?.into_inner().message().await };
        match within(REQUEST_TIMEOUT, asking).await {
            Ok(Some(reply)) if reply.ttl > 0 => {
                self.extend_validity(requested_us, reply.ttl);
                true
            }
            // The lease has expired or was revoked.
            Ok(_) => false,
            // Try another node while the lease is still valid.
            Err(_) => {
                self.turn += 1;
                self.recorder.now_us() < self.valid_until_us
            }
        }
    }
}

async fn within<T>(limit: Duration, asking: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    timeout(limit, asking).await.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer")))
}
