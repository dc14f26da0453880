//! Reservations of this node's bandwidth. The arithmetic is in [`autoradio_placement::nodes::bandwidth`].

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_placement::{
    ClusterView, MountLoad,
    nodes::bandwidth::{Ledger, Limit, Room, listener_bytes_per_s, reported_bits_per_s, with_overhead},
};
use autoradio_stream::logs::{Burst, MountLogs};
use tokio::time::Instant;

/// The shortened initial burst that listeners get when many connect at once. It holds only enough audio to last until
/// the next regular write to the listener, so it needs no extra bandwidth.
pub(crate) const SHORT_BURST: Duration = Duration::from_secs(1);

/// Downloads share this fraction of the bandwidth that live listeners leave. The rest is for their bursts.
const DOWNLOADS_DIVISOR: u64 = 2;
/// Downloads keep this fraction of the limit on a full node, so that they still end.
const DOWNLOADS_MIN_DIVISOR: u64 = 50;
/// Downloads take turns of this length.
const DOWNLOAD_TURN_MS: u64 = 20;
/// Shorter turns would cost more CPU time than they are worth.
const DOWNLOAD_TURN_BYTES_MIN: u64 = 16 << 10;

/// This node's `--bwlimit`, and how much of it is in use. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Bandwidth(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    limit: Limit,
    started: Instant,
    ledger: Mutex<Ledger>,
    /// The end of the last download's turn, in microseconds since `started`.
    downloads_until_us: AtomicU64,
}

/// Guard for one listener's bandwidth. Dropping it frees the bandwidth.
#[derive(Debug)]
pub(crate) struct Reservation {
    bandwidth: Bandwidth,
    mount: MountName,
    bytes_per_s: u64,
}

impl Bandwidth {
    /// Starts with no bandwidth reserved.
    #[must_use]
    pub fn new(limit: Limit) -> Self {
        Self(Arc::new(Inner { limit, started: Instant::now(), ledger: Mutex::default(), downloads_until_us: 0.into() }))
    }

    /// Reserves bandwidth for a listener, even beyond the limit. The returned [`Room`] says whether the listener fits.
    pub(crate) fn reserve(&self, logs: &MountLogs, view: &ClusterView, mount: &MountName) -> (Reservation, Room) {
        let bits_per_s = match reported_bits_per_s(view, mount) {
            // A source that has just connected is not in any load report yet, so use the bit rate of the local log.
            0 => logs.get(mount).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s)),
            reported => reported,
        };
        let needed_bytes_per_s = self.ledger().add_listener(mount, bits_per_s);
        let more_bytes_per_s = listener_bytes_per_s(bits_per_s);
        let room = self.0.limit.room(needed_bytes_per_s.saturating_sub(more_bytes_per_s), more_bytes_per_s);
        (Reservation { bandwidth: self.clone(), mount: mount.clone(), bytes_per_s: more_bytes_per_s }, room)
    }

    /// Whether bandwidth is so low that the remainder is reserved for client addresses that have few listeners.
    pub(crate) fn is_scarce(&self) -> bool {
        self.0.limit.is_scarce(self.ledger().needed_bytes_per_s())
    }

    /// Counts a client group's request for an HLS segment of this size, which lasts its player for `period_ms`.
    pub(crate) fn count_fetch(&self, mount: &MountName, segment: u64, group: u64, bytes: usize, period_ms: u64) {
        self.ledger().add_fetch(mount, (segment, group), bytes as u64 * 1_000 / period_ms, self.now_ms());
    }

    /// Books a turn for a download that wants to send `bytes`, so that downloads do not starve live listeners. Returns
    /// the bytes that it may send, and the time until which it must wait.
    pub(crate) fn schedule_download(&self, bytes: u64) -> (u64, Option<Instant>) {
        let Inner { limit, started, downloads_until_us, .. } = &*self.0;
        let Some(limit) = limit.bytes_per_s().filter(|_| !limit.is_guess) else { return (bytes, None) };
        let spare = limit.saturating_sub(self.ledger().needed_bytes_per_s());
        let bytes_per_s = (spare / DOWNLOADS_DIVISOR).max(limit / DOWNLOADS_MIN_DIVISOR);
        let bytes = bytes.min((bytes_per_s * DOWNLOAD_TURN_MS / 1_000).max(DOWNLOAD_TURN_BYTES_MIN));
        let now_us = self.now_ms() * 1_000;
        downloads_until_us.fetch_max(now_us, Relaxed);
        let turn_us = downloads_until_us.fetch_add(bytes * 1_000_000 / bytes_per_s, Relaxed);
        (bytes, (turn_us > now_us).then(|| *started + Duration::from_micros(turn_us)))
    }

    /// Recomputes the bandwidth that this node needs, and returns it in bytes per second. The total includes the local
    /// Icecast's listeners and the replication traffic to other nodes, and uses the current bit rates of `mounts`.
    /// Called for each load report.
    pub fn refresh(&self, logs: &MountLogs, mounts: &BTreeMap<MountName, MountLoad>, to_nodes_bytes_per_s: u64) -> u64 {
        let at_icecast = mounts.iter().filter(|(_, log)| log.listeners > 0).map(|(mount, log)| {
            u64::from(logs.indirect_listeners(mount)).saturating_mul(listener_bytes_per_s(log.bitrate_bits_per_s))
        });
        let other_bytes_per_s = at_icecast.fold(with_overhead(to_nodes_bytes_per_s), u64::saturating_add);
        let bits_per_s = |mount: &MountName| mounts.get(mount).map_or(0, |log| log.bitrate_bits_per_s);
        self.ledger().refresh(bits_per_s, other_bytes_per_s, self.now_ms())
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.0.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.0.ledger.lock().expect("the bandwidth ledger lock is not poisoned")
    }
}

impl Reservation {
    /// Whether there is bandwidth for this burst. If not, the listener gets [`SHORT_BURST`].
    pub(crate) fn try_burst(&self, burst: Burst) -> bool {
        let (bandwidth, (least_us, least_bytes)) = (&self.bandwidth, burst.minimum(None));
        let bytes = (self.bytes_per_s.saturating_mul(least_us) / 1_000_000).max(least_bytes as u64);
        let limit = bandwidth.0.limit.bytes_per_s().filter(|_| !bandwidth.0.limit.is_guess);
        matches!(burst, Burst::Fixed(time) if time <= SHORT_BURST)
            || limit.is_none_or(|limit| bandwidth.ledger().try_add_burst(bytes, limit, bandwidth.now_ms()))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.bandwidth.ledger().remove_listener(&self.mount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn downloads_share_half_of_what_listeners_leave() {
        // The time at which 1 MB has been sent with a limit of 1 MB/s.
        let seconds = |is_guess, listeners| {
            let bandwidth = Bandwidth::new(Limit { mbit_per_s: 8, is_guess });
            (0..listeners).for_each(|_| _ = bandwidth.ledger().add_listener(&"/a".parse().unwrap(), 128_000));
            let mut rest = 1_000_000;
            while rest > 0 {
                rest -= bandwidth.schedule_download(rest).0;
            }
            bandwidth.schedule_download(1).1.map_or(0, |turn| (turn - Instant::now()).as_secs())
        };
        assert_eq!([seconds(true, 0), seconds(false, 0), seconds(false, 30), seconds(false, 100)], [0, 2, 4, 50]);
    }
}
