//! The running sum of the bandwidth that one node needs.

use std::collections::BTreeMap;

use autoradio_machine::MountName;

use super::{listener_bytes_per_s, with_overhead};

/// How long an HLS segment counts towards the bandwidth demand after its first fetch. A segment stays in the playlist
/// for 24 s, and new players start with one of the older segments.
const SEGMENT_COUNTS_FOR_MS: u64 = 30_000;
/// The maximum number of fetches of one segment that count for one client group. Several fetches count, because
/// identical players behind one address form a single group. The number is capped so that a client that repeats a
/// request cannot make the node appear full.
const FETCHES_PER_GROUP_MAX: u8 = 4;
/// The overhead of an HLS player: two connections with their headers, and a playlist, every six seconds.
const HLS_REQUEST_BYTES_PER_S: u64 = 500;
/// How long the initial bursts of new listeners may saturate the link. Without a limit, a surge of listeners would
/// saturate the link for many seconds. Players' buffers would then run empty, and redirects would be lost.
const BURSTS_BACKLOG_MAX_MS: u64 = 500;

/// Tracks the total bandwidth that a node needs. Every change updates the total immediately.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    mounts: BTreeMap<MountName, Demand>,
    needed_bytes_per_s: u64,
    /// The bytes of initial bursts that were still waiting to be sent at `backlog_at_ms`.
    backlog_bytes: u64,
    backlog_at_ms: u64,
}

#[derive(Clone, Debug, Default)]
struct Demand {
    listeners: u64,
    listener_bytes_per_s: u64,
    /// The fetches of each recent HLS segment, by segment number.
    segments: BTreeMap<u64, Fetches>,
}

#[derive(Clone, Debug, Default)]
struct Fetches {
    first_ms: u64,
    /// The number of fetches counted for each client group.
    counted: BTreeMap<u64, u8>,
    bytes_per_s: u64,
}

impl Demand {
    fn bytes_per_s(&self) -> u64 {
        // Use the most fetched segment as the HLS demand. Each player fetches each segment once, from one node, so the
        // result is right even if players move between nodes. A cache counts as one player.
        let hls = self.segments.values().map(|fetches| fetches.bytes_per_s).max().unwrap_or(0);
        self.listeners.saturating_mul(self.listener_bytes_per_s).saturating_add(hls)
    }
}

impl Ledger {
    /// The total demand, in bytes per second.
    #[must_use]
    pub fn needed_bytes_per_s(&self) -> u64 {
        self.needed_bytes_per_s
    }

    /// Counts a new listener and returns the new total bandwidth. `bits_per_s` is the mount's current bit rate, which
    /// also applies to the mount's other listeners.
    pub fn add_listener(&mut self, mount: &MountName, bits_per_s: u64) -> u64 {
        self.change(mount, |demand| {
            demand.listeners += 1;
            if bits_per_s > 0 || demand.listeners == 1 {
                demand.listener_bytes_per_s = listener_bytes_per_s(bits_per_s);
            }
        });
        self.needed_bytes_per_s
    }

    /// Undoes one [`Self::add_listener`].
    pub fn remove_listener(&mut self, mount: &MountName) {
        self.change(mount, |demand| demand.listeners = demand.listeners.saturating_sub(1));
    }

    /// Adds a new listener's initial burst to the backlog if the spare bandwidth can carry it soon. Returns whether the
    /// burst was added. A burst always fits if there is no backlog.
    pub fn try_add_burst(&mut self, bytes: u64, limit_bytes_per_s: u64, now_ms: u64) -> bool {
        let spare_bytes_per_s = limit_bytes_per_s.saturating_sub(self.needed_bytes_per_s);
        let carried_in = |ms: u64| spare_bytes_per_s.saturating_mul(ms) / 1_000;
        self.backlog_bytes = self.backlog_bytes.saturating_sub(carried_in(now_ms.saturating_sub(self.backlog_at_ms)));
        self.backlog_at_ms = self.backlog_at_ms.max(now_ms);
        let after = self.backlog_bytes.saturating_add(bytes);
        let fits = self.backlog_bytes == 0 || after <= carried_in(BURSTS_BACKLOG_MAX_MS);
        if fits {
            self.backlog_bytes = after;
        }
        fits
    }

    /// Counts a client group's fetch of an HLS segment. `bytes_per_s` is the segment's size divided by its duration.
    pub fn add_fetch(&mut self, mount: &MountName, (segment, group): (u64, u64), bytes_per_s: u64, now_ms: u64) {
        self.change(mount, |demand| {
            let fetches =
                demand.segments.entry(segment).or_insert_with(|| Fetches { first_ms: now_ms, ..Fetches::default() });
            let counted = fetches.counted.entry(group).or_default();
            if *counted == FETCHES_PER_GROUP_MAX {
                return;
            }
            *counted += 1;
            fetches.bytes_per_s =
                fetches.bytes_per_s.saturating_add(with_overhead(bytes_per_s) + HLS_REQUEST_BYTES_PER_S);
        });
    }

    /// Updates the mounts' bit rates and the bandwidth that the node needs for other traffic, and forgets old HLS
    /// segments. Returns the new total in bytes per second.
    pub fn refresh(&mut self, bits_per_s: impl Fn(&MountName) -> u64, other_bytes_per_s: u64, now_ms: u64) -> u64 {
        self.mounts.retain(|mount, demand| {
            let known = Some(bits_per_s(mount)).filter(|bits_per_s| *bits_per_s > 0);
            demand.listener_bytes_per_s = known.map_or(demand.listener_bytes_per_s, listener_bytes_per_s);
            demand.segments.retain(|_, fetches| now_ms < fetches.first_ms + SEGMENT_COUNTS_FOR_MS);
            demand.listeners > 0 || !demand.segments.is_empty()
        });
        self.needed_bytes_per_s =
            self.mounts.values().map(Demand::bytes_per_s).fold(other_bytes_per_s, u64::saturating_add);
        self.needed_bytes_per_s
    }

    fn change(&mut self, mount: &MountName, change: impl FnOnce(&mut Demand)) {
        let demand = self.mounts.entry(mount.clone()).or_default();
        let others = self.needed_bytes_per_s.saturating_sub(demand.bytes_per_s());
        change(demand);
        self.needed_bytes_per_s = others.saturating_add(demand.bytes_per_s());
    }
}
